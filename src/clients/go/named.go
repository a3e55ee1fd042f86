package holdfast

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
)

var errReleasedAll error = &Error{Code: "session-expired", Reason: "closed", Detail: "ReleaseAll was called"}

// All clients of a named holder, in any language, must derive the same session ID, owner and label from its name (Guarantees §9).
const holderNameMax = 128

func namedSessionID(name string) string {
	hash := sha256.Sum256([]byte(name))
	return fmt.Sprintf("as.%x", hash[:20])
}

func labelOf(name string) string {
	if runes := []rune(name); len(runes) > holderNameMax {
		return string(runes[:40]) + "…" + string(runes[len(runes)-80:])
	}
	return name
}

func (c *Client) isNamed() bool { return c.options.As != "" }

// ReleaseAll releases everything that the named holder (Options.As) holds, whichever client acquired it. Call it only after all work under
// those locks has stopped. It returns ErrLost if a hold had been lost, and the name can then be used again.
func (c *Client) ReleaseAll(ctx context.Context) error {
	if !c.isNamed() {
		return invalid("ReleaseAll requires Options.As.")
	}
	c.drain.add(1) // Ending the locks below would otherwise finish a shutdown, which cancels the requests.
	defer c.drain.add(-1)
	ctx, stop := joined(ctx, c.ctx)
	defer stop()
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if c.session != nil {
		c.session.end(errReleasedAll)
	}
	path := "/v1/sessions/" + namedSessionID(c.options.As)
	found, err := c.nodes.request(ctx, request{method: "GET", path: path})
	if found.Code == "not-found" {
		return nil
	} else if err != nil && found.Code != "session-expired" {
		return err
	}
	var loss error
	if found.Ended.session.LostHolds {
		loss = lostError("everything held by "+c.options.As, err)
	} else if len(found.Ended.holds) > 0 {
		loss = lossOf(found.Ended)
	}
	// The creation time prevents a delayed duplicate from closing a later session.
	body := map[string]any{"createdAt": found.CreatedAt}
	if err != nil {
		body["createdAt"] = found.Ended.session.CreatedAt
	}
	if _, err = c.nodes.request(ctx, request{method: "DELETE", path: path, body: body}); isSessionOver(err) {
		err = nil
	}
	return errors.Join(loss, err)
}

func lossOf(ended endedView) error {
	var names []string
	for _, end := range ended.holds {
		names = append(names, end.Names...)
	}
	return lostError(strings.Join(names, ", "), errors.New("the cluster ended it: "+ended.holds[0].Reason))
}

func (a *acquisition) addNamedFields(body map[string]any) {
	if !slices.ContainsFunc(a.resources, Resource.isLock) {
		return // With an owner, permits would belong to this client alone.
	}
	name := a.client.options.As
	if body["owner"] = name; len(utf16.Encode([]rune(name))) > holderNameMax {
		body["owner"] = namedSessionID(name)
	}
}

// isScoped reports whether the claim belongs to a nested `holdfast run`, which releases it when its command exits.
func isScoped(claim claimView) bool { return strings.HasPrefix(claim.ClaimID, "run_") }

// isCoveredBy reports whether the named holder's existing claim includes everything that the call requests.
func (a *acquisition) isCoveredBy(claim claimView) bool {
	return claim.State == "held" && !isScoped(claim) && !slices.ContainsFunc(a.resources, func(r Resource) bool {
		i := indexOf(claim.Resources, r.Name)
		if i < 0 {
			return true
		}
		held := claim.Resources[i]
		if r.isLock() {
			return held.Lock == "" || held.Mode == "shared" && !r.Shared
		}
		return held.Permits < r.Permits
	})
}

// hasElapsed reports whether Unlock has reported the end of the claim's MaxHold. The cluster ends such a claim shortly afterwards.
func (s *session) hasElapsed(claim claimView) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return errors.Is(s.reported[claim.ClaimID], errMaxHold)
}

// prepareNamedRetry is the part of prepareRetry for rejections that only a named holder receives.
func (a *acquisition) prepareNamedRetry(ctx context.Context, s *session, last response, err error) error {
	switch {
	case last.Code == "claim-lost":
		return s.takeLosses(ctx)
	case last.Code == "already-held" && s.hasElapsed(last.Claim):
		sleep(ctx, retryPause)
		return nil
	case last.Code != "already-waiting" && (last.Code != "already-held" || !isScoped(last.Claim)):
		return err
	case a.wait == 0:
		return notAcquired(a.name, "locked", claimView{Reason: "held"})
	}
	// The cluster does not queue a claim behind one of the same holder, so poll.
	a.reportWait(ctx, claimView{Reason: "held"})
	sleep(ctx, 500*time.Millisecond)
	return nil
}

// takeLosses acknowledges the named holder's lost holds, so that it can acquire them again. It returns ErrLost unless Unlock has already
// reported them all.
func (s *session) takeLosses(ctx context.Context) error {
	renewal, err := s.sendRenewal(ctx, 0)
	if err != nil || len(renewal.Ended.holds) == 0 {
		return err
	}
	if _, err := s.sendRenewal(ctx, renewal.Revision); err != nil {
		return errors.Join(lossOf(renewal.Ended), err)
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, end := range renewal.Ended.holds {
		if s.reported[end.ClaimID] == nil {
			err = lossOf(renewal.Ended)
		}
		delete(s.reported, end.ClaimID)
	}
	return err
}
