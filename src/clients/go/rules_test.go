package holdfast

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// conformanceFolder is outside the module, where Go's test cache sees no changes. Pass -count=1.
const conformanceFolder = "../../../test/conformance"

// TestRules runs the cases that all client libraries share.
func TestRules(t *testing.T) {
	if _, err := os.Stat(conformanceFolder); errors.Is(err, os.ErrNotExist) {
		t.Skip("the rule files are only in a clone of the repository")
	}
	all := readRules(t)
	for name := range rules {
		if len(all[name]) == 0 {
			t.Errorf("the rule %s has no cases", name)
		}
	}
	for name, cases := range all {
		if rules[name] == nil {
			t.Errorf("the Go client does not run the rule %s", name)
			continue
		}
		for _, each := range cases {
			t.Run(name+"/"+each.Name, func(t *testing.T) {
				var actual object
				text, err := json.Marshal(rules[name](t, each.Given))
				if check(t, err, json.Unmarshal(text, &actual)); !reflect.DeepEqual(actual, each.Expect) {
					t.Errorf("got %v, want %v", actual, each.Expect)
				}
			})
		}
	}
}

type object = map[string]any

type ruleCase struct {
	Name   string
	Given  json.RawMessage
	Expect object
}

// readRules returns the cases by "file/rule".
func readRules(t *testing.T) map[string][]ruleCase {
	paths, err := filepath.Glob(filepath.Join(conformanceFolder, "rules", "*.json"))
	check(t, err)
	all := map[string][]ruleCase{}
	for _, path := range paths {
		var file map[string][]ruleCase
		text, err := os.ReadFile(path)
		check(t, err, json.Unmarshal(text, &file))
		for name, cases := range file {
			all[strings.TrimSuffix(filepath.Base(path), ".json")+"/"+name] = cases
		}
	}
	return all
}

type rule func(*testing.T, json.RawMessage) object

func ruleOf[Given any](run func(Given) object) rule {
	return func(t *testing.T, text json.RawMessage) object {
		var given Given
		check(t, json.Unmarshal(text, &given))
		return run(given)
	}
}

var rules = map[string]rule{
	"responses/classify": ruleOf(func(given givenResponse) object {
		names := map[verdict]string{
			notNode: "not-node", otherCluster: "other-cluster", redirected: "redirect", retryable: "retryable", final: "final",
		}
		r := given.classified()
		return object{"verdict": names[r.verdict], "needsToken": r.needsToken}
	}),

	"retries/backoff": ruleOf(func(given struct{ Pauses, CeilingMs, RetryAfterMs int64 }) object {
		return object{"pauseMs": backoffPause(int(given.Pauses), milliseconds(given.CeilingMs), milliseconds(given.RetryAfterMs)).Milliseconds()}
	}),
	"retries/permanent": ruleOf(func(given givenResponse) object {
		return object{"isPermanent": given.classified().isPermanent()}
	}),
	"retries/limits": ruleOf(func(struct{}) object {
		return object{"timeoutMs": defaultTimeout.Milliseconds(), "redirectsMax": redirectsMax}
	}),

	"addresses/endpoints": ruleOf(func(given struct {
		Endpoints []string
		IsSecured bool
	}) object {
		urls, _ := endpointURLs(given.Endpoints, given.IsSecured)
		return object{"urls": urls}
	}),
	"addresses/table":  ruleOf(runTable),
	"call-queue/queue": ruleOf(runQueue),

	"divide/locks": ruleOf(func(given struct{ Name, Key string }) object {
		return object{"workersLock": workersLockOf(given.Name), "keyLock": keyLockOf(given.Name, given.Key)}
	}),
	"divide/assign": ruleOf(func(given struct {
		Workers []int64
		Keys    []string
	}) object {
		workers, keys, result := map[int64]bool{}, map[string]bool{}, []int64{}
		for _, worker := range given.Workers {
			workers[worker] = true
		}
		for _, key := range given.Keys {
			keys[key] = true
		}
		placed := placeKeys(keys)
		assignment := assign(workers, placed)
		for _, key := range given.Keys {
			result = append(result, assignment[slices.IndexFunc(placed, func(each placedKey) bool { return each.key == key })])
		}
		return object{"workers": result}
	}),

	"names/encode": ruleOf(func(given struct{ Text string }) object { return object{"name": NameOf(given.Text)} }),

	"resends/request": ruleOf(func(given struct {
		Method, Path string
		Body         object
		PollMs       int64
	}) object {
		return object{"mayResend": request{method: given.Method, path: given.Path, body: given.Body, held: milliseconds(given.PollMs)}.mayResend()}
	}),
	"resends/quiet": ruleOf(func(given struct {
		Responses []struct {
			Result        string
			Ms, AtMs      int64
			IsBackground  bool
			SpansElection bool
		}
	}) object {
		var table addressTable
		for _, each := range given.Responses {
			now := time.UnixMilli(each.AtMs)
			if table.recordLatency(milliseconds(each.Ms), each.Result == "final", now); each.Result != "retryable" {
				table.recordLoad(each.Result == "final", each.IsBackground, each.SpansElection, now)
			}
		}
		return object{"wasQuiet": table.wasQuiet}
	}),
	"resends/rotation": ruleOf(func(given struct {
		IsShared bool
		AtMs     []*int64
	}) object {
		table, a, rotates := addressTable{}, &address{isShared: given.IsShared}, []bool{}
		for _, ms := range given.AtMs {
			if ms == nil {
				table.recordSuccess(a, 1, "")
			} else {
				rotates = append(rotates, a.mayRotate(time.UnixMilli(*ms)))
			}
		}
		return object{"rotates": rotates}
	}),
	"resends/limits": ruleOf(func(struct{}) object {
		return object{"resendAfterMs": resendAfter.Milliseconds(), "openTriesMax": openTriesMax}
	}),

	"keepalives/pause": ruleOf(func(given struct{ LeftMs int64 }) object {
		return object{"pauseMs": hedgePause(milliseconds(given.LeftMs)).Milliseconds()}
	}),
	"keepalives/hedges": ruleOf(func(given struct {
		PendingMs []int64
		SilentMs  *int64
	}) object {
		ages, silence := []time.Duration{}, time.Since(time.Time{})
		for _, age := range given.PendingMs {
			ages = append(ages, milliseconds(age))
		}
		if given.SilentMs != nil {
			silence = milliseconds(*given.SilentMs)
		}
		if index, ok := nextHedge(ages, silence); !ok {
			return object{"action": "wait"}
		} else if index < len(ages) {
			return object{"action": "replace", "hedge": index}
		}
		return object{"action": "add"}
	}),
	"keepalives/retry": ruleOf(func(given struct {
		Pauses, RetryAfterMs int64
		HasUntried           bool
	}) object {
		return object{"pauseMs": hedgeRetryPause(int(given.Pauses), given.HasUntried, milliseconds(given.RetryAfterMs)).Milliseconds()}
	}),
	"keepalives/lapse": ruleOf(func(given struct {
		RenewedAgoMs, StalledMs int64
		Tries                   []struct{ Address, Result string }
	}) object {
		history := renewalHistory{tries: map[string]string{}}
		for _, try := range given.Tries {
			history.tries[try.Address] = try.Result
		}
		history.recordTimer(0, milliseconds(given.StalledMs))
		return object{"text": history.explain(milliseconds(given.RenewedAgoMs))}
	}),

	"leases/lease": ruleOf(func(given struct {
		Grants []givenGrant
		NowMs  int64
	}) object {
		l := given.Grants[0].lease()
		for _, grant := range given.Grants[1:] {
			l = l.renewed(grant.lease(), milliseconds(grant.ReceivedAtMs))
		}
		isValid := l.isValid(milliseconds(given.NowMs))
		return object{"validUntilMs": l.until.Milliseconds(), "renewAtMs": l.renewAt.Milliseconds(), "isValid": isValid}
	}),
	"leases/revoke": ruleOf(func(given struct{ Revokes []givenRevoke }) object {
		s := &session{client: &Client{}}
		l := newLock(s, &claimSpec{})
		for _, revoke := range given.Revokes {
			s.renewalSent, s.renewal.Revokes = milliseconds(revoke.SentAtMs), []revokeView{{ClaimID: l.claim, LeftMs: revoke.LeftMs}}
			s.applyRenewal(l)
		}
		return object{"untilMs": l.until.Milliseconds()}
	}),
	"leases/clock": ruleOf(func(given struct{ Samples []givenSample }) object {
		var c clock
		var elapsed time.Duration
		for _, sample := range given.Samples {
			elapsed = c.advance(milliseconds(sample.MonotonicMs), milliseconds(sample.WallMs))
		}
		return object{"elapsedMs": elapsed.Milliseconds()}
	}),

	"acknowledgments/seen": ruleOf(func(given struct {
		Seen, Revision int64
		Ended          endedView
		InUse          []string
		IsNamedHolder  bool
	}) object {
		renewal, isInUse := response{claimView: claimView{Revision: given.Revision}, Ended: given.Ended}, map[string]bool{}
		for _, id := range given.InUse {
			isInUse[id] = true
		}
		return object{"seen": nextSeen(given.Seen, renewal, isInUse, given.IsNamedHolder)}
	}),

	"sessions/opening": ruleOf(func(given struct {
		Status                              int
		Body                                response
		ElapsedMs                           int64
		IsResent, IsReplaced, IsNamedHolder bool
	}) object {
		names := map[openingStep]string{
			openingUse: "use", openingResend: "resend", openingRestart: "restart", openingNewID: "new-id", openingFail: "fail",
		}
		given.Body.status = given.Status
		facts := openingFacts{milliseconds(given.ElapsedMs), given.IsResent, given.IsReplaced, given.IsNamedHolder}
		return object{"action": names[nextOpeningStep(given.Body, given.Body.rejection(), facts)]}
	}),

	"clusters/adoption": ruleOf(func(given struct {
		ClusterID string
		Endpoints [][]givenReports
	}) object {
		s := newSurvey()
		for address, endpoint := range given.Endpoints {
			needsMore := true
			for _, reports := range endpoint {
				for i := 0; i < reports.Times && needsMore; i++ {
					needsMore = s.record(fmt.Sprint(address), reports.ClusterID, given.ClusterID)
				}
			}
		}
		if next := s.successor(given.ClusterID); next != "" {
			return object{"adopts": next}
		}
		return object{"adopts": nil}
	}),
	"clusters/majority": ruleOf(func(given struct{ Endpoints, Silent []string }) object {
		return object{"hasMajority": hasMajority(given.Endpoints, given.Silent)}
	}),
	"clusters/mixed": ruleOf(func(given struct{ ClusterIDs []string }) object {
		s := newSurvey()
		for address, id := range given.ClusterIDs {
			if id != "" {
				s.record(fmt.Sprint(address), id, "")
			}
		}
		return object{"isMixed": s.mismatch() != nil}
	}),

	"outcomes/work": ruleOf(func(given givenWork) object {
		run := workRun{isSkipped: given.Work == "skipped", isRecording: given.Work == "recorded" || given.Work == "not-recorded"}
		outcome, cause := given.outcome(run)
		if cause == "" {
			return object{"outcome": outcome}
		}
		return object{"outcome": outcome, "cause": cause}
	}),
	"outcomes/term": ruleOf(func(given givenWork) object {
		outcome, _ := given.outcome(workRun{isTerm: true})
		return object{"reportsFailure": object{"failed": true, "": false}[outcome]}
	}),

	"reports/delivery": ruleOf(func(given struct {
		Outcome, JobKey            string
		IsNamedHolder, IsMonitored bool
	}) object {
		names := map[delivery]string{unreported: "none", withRelease: "release", byRequest: "request"}
		return object{"via": names[deliveryOf(given.Outcome, given.JobKey, given.IsNamedHolder, given.IsMonitored)]}
	}),
	"reports/timeouts": ruleOf(func(given struct{ TimeoutMs int64 }) object {
		return object{"startJobMs": startJobTimeout(milliseconds(given.TimeoutMs)).Milliseconds(), "reportMs": reportTimeout.Milliseconds()}
	}),
	"files/decode": ruleOf(func(given struct{ Base64 []byte }) object {
		if text, isUTF8 := decodeText(given.Base64); isUTF8 {
			return object{"text": text}
		}
		return object{"text": nil}
	}),
	"certificates/extract": ruleOf(func(given struct{ Text string }) object {
		return object{"certificates": extractCertificates(given.Text)}
	}),
}

func runTable(given givenTable) object {
	var table addressTable
	all := func(urls []string) (addresses []*address) {
		for _, url := range urls {
			addresses = append(addresses, table.at(url))
		}
		return addresses
	}
	for _, a := range all(append(given.Configured, given.Discovered...)) {
		a.node, a.isTrusted = a.url[:1], slices.Contains(given.Configured, a.url)
	}
	chosen, closed := []any{}, []string{}
	for _, step := range given.Steps {
		switch now := time.UnixMilli(step.NowMs); step.Do {
		case "call", "keepalive":
			chosen = append(chosen, table.pick(step.Do == "keepalive", all(step.Tried), all(step.Pending)).url)
		case "grow", "connect":
			table.recordLatency(map[bool]time.Duration{true: 2 * time.Second}[step.Do == "grow" && !step.IsQuiet], true, now)
			a := table.nextToOpen(now, step.Do == "connect", func(*address) bool { return true })
			if (step.Do == "connect" || table.mayGrow(table.size, now, 1)) && a != nil {
				chosen = append(chosen, a.url)
			} else {
				chosen = append(chosen, nil)
			}
		case "resize":
			for _, a := range table.resize(step.KeepAliveNodes) {
				closed = append(closed, a.url)
			}
		case "up":
			table.at(step.Address).isTrusted = true
			table.recordSuccess(table.at(step.Address), step.Term, step.Leader)
		default:
			states := map[string]addressState{"rejecting": stateRejecting, "failed": stateFailed, "silent": stateSilent}
			table.recordFailure(table.at(step.Address), states[step.Do], now)
		}
	}
	return object{"chosen": chosen, "closed": closed}
}

type (
	givenTable struct {
		Configured, Discovered []string
		Steps                  []struct {
			Do, Address, Leader string
			Tried, Pending      []string
			KeepAliveNodes      int
			NowMs, Term         int64
			IsQuiet             bool
		}
	}
	givenGrant   struct{ SentAtMs, ReceivedAtMs, LeaseMs, RenewAfterMs int64 }
	givenRevoke  struct{ SentAtMs, LeftMs int64 }
	givenSample  struct{ MonotonicMs, WallMs int64 }
	givenReports struct {
		ClusterID string
		Times     int
	}
	givenResponse struct {
		Status          int
		Headers         map[string]string
		Body            json.RawMessage
		Text, ClusterID string
		HasPrefix       bool
	}
	givenWork struct {
		Work, Loss    string
		IsAskedToStop bool
	}
)

func (g givenGrant) lease() lease {
	return leaseOf(milliseconds(g.SentAtMs), response{LeaseMs: g.LeaseMs, RenewAfterMs: g.RenewAfterMs})
}

func (g givenResponse) classified() response {
	header := http.Header{}
	for name, value := range g.Headers {
		header.Set(name, value)
	}
	r, err := decodeResponse(g.Status, header, append(g.Body, g.Text...))
	if err == nil {
		r.verdict, r.needsToken = classify(r, g.ClusterID, g.HasPrefix)
	}
	return r
}

func (g givenWork) outcome(run workRun) (outcome, cause string) {
	var loss error
	if g.Loss == "closed" {
		loss = lostError("a", ErrClosed)
	} else if g.Loss != "" {
		loss = lostError("a", endError(g.Loss, ""))
	}
	err := map[string]error{"threw": errors.New("failed"), "not-recorded": ErrNotRecorded}[g.Work]
	return outcomeOf(run, loss, err, g.IsAskedToStop)
}

type queueStep struct {
	Do, ID                   string
	AtMs, DeadlineMs, TookMs int64
	Times                    int
}

func runQueue(given struct{ Steps []queueStep }) object {
	var q callQueue
	calls, ids, chosen := map[string]*queuedCall{}, map[*queuedCall]string{}, []any{}
	for _, step := range given.Steps {
		now := time.UnixMilli(step.AtMs)
		for i := 0; i < max(1, step.Times); i++ {
			switch step.Do {
			case "add":
				c := &queuedCall{}
				if calls[step.ID], ids[c] = c, step.ID; step.DeadlineMs > 0 {
					c.deadline = time.UnixMilli(step.DeadlineMs)
				}
				q.add(c, now)
			case "next":
				if c := q.next(now); c == nil {
					chosen = append(chosen, nil)
				} else if c.isLate {
					chosen = append(chosen, ids[c]+" is late")
				} else {
					chosen = append(chosen, ids[c])
				}
			case "fill":
				q.add(&queuedCall{}, now)
				q.next(now)
			case "free":
				q.free()
			case "response":
				q.recordResponse(milliseconds(step.TookMs))
			case "overload":
				q.recordOverload()
			case "give-up":
				q.recordGiveUp(calls[step.ID], now)
			}
		}
	}
	return object{"chosen": chosen}
}
