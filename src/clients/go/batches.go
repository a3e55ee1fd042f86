package holdfast

// Concurrent acquires, and concurrent releases, share one request to /v1/batch, because a request costs both sides more CPU time than an
// operation does. Each try still gets its own response, so the send loop does not know about batches.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	batchOperationsMax = 128
	batchBytesMax      = 64 << 10
	// batchGapMax limits how long a try waits for the requests in flight. The gap starts at 2 ms, and doubles with each of them.
	batchGapMax = 256 * time.Millisecond
	// batchPause is how long an address gets no batch after something other than a node has responded to one.
	batchPause = 10 * time.Second
)

// errUnbatched means that a node or gateway does not accept the batch, but may accept its operations alone.
var errUnbatched = errors.New("the batch was rejected")

// errBatchesPaused means that the try was not sent.
var errBatchesPaused = fmt.Errorf("%w earlier", errUnbatched)

type batches struct {
	mutex     sync.Mutex
	pipelines map[pipelineKey]*pipeline // Those with requests in flight.
	pausedAt  sync.Map                  // By address.
}

// pipelineKey is what the operations of a batch have in common.
type pipelineKey struct {
	base, clusterID, token string
	lane
}

type pipeline struct {
	inFlight int
	next     *batch // It is still collecting tries.
}

// batch is one request. The mutex of batches guards its first three fields.
type batch struct {
	members []*member
	bytes   int
	isSent  bool
	timer   *time.Timer
	route   route
	ctx     context.Context // Ends when no try waits for it any longer.
	cancel  context.CancelFunc
}

// member is a try in a batch.
type member struct {
	request
	to        destination
	operation []byte
	hasLeft   bool
	done      chan struct{} // Closed once result and err are set.
	result    response
	err       error
}

// sendBatchable is like send. If no other request of its lane is in flight, the try is sent at once, and alone.
func (t *transport) sendBatchable(ctx context.Context, to destination, r request, token string, timeout time.Duration) (response, error) {
	key := pipelineKey{to.base, to.clusterID, token, r.lane()}
	if at, ok := t.batches.pausedAt.Load(to.base); ok && time.Since(at.(time.Time)) < batchPause {
		return response{}, errBatchesPaused
	} else if t.batches.startAlone(key) {
		defer t.endBatch(key)
		return t.send(ctx, to, r, token, timeout)
	}
	m := &member{request: r, to: to, done: make(chan struct{})}
	if m.operation, m.err = r.encodeOperation(); m.err != nil {
		return response{}, m.err
	}
	b, sent := t.join(key, m), time.Now()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-m.done:
		return m.result, m.err
	case <-ctx.Done():
		t.batches.leave(b, m)
		return response{}, ctx.Err()
	case <-timer.C:
		t.batches.leave(b, m)
		t.connections.closeIdle(to.base, sent) // They may be dead too.
		return response{}, context.DeadlineExceeded
	}
}

// encodeOperation extends the body's JSON instead of copying its map. The client's own IDs need no escaping.
func (r request) encodeOperation() ([]byte, error) {
	operation := append(make([]byte, 0, 256), `{"op":"`+r.operation+`","sessionId":"`+r.session+`"`...)
	if _, hasID := r.body["claimId"]; !hasID {
		operation = append(operation, `,"claimId":"`+r.claim+`"`...)
	}
	if len(r.body) == 0 {
		return append(operation, '}'), nil
	}
	body, err := json.Marshal(r.body)
	return append(append(operation, ','), bytes.TrimPrefix(body, []byte("{"))...), err
}

func (all *batches) startAlone(key pipelineKey) bool {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	if all.pipelines[key] != nil {
		return false
	}
	all.pipelines[key] = &pipeline{inFlight: 1}
	return true
}

func (t *transport) join(key pipelineKey, m *member) *batch {
	t.batches.mutex.Lock()
	defer t.batches.mutex.Unlock()
	p := t.batches.pipelines[key]
	if p == nil {
		p = &pipeline{}
		t.batches.pipelines[key] = p
	}
	if p.next == nil {
		p.next = t.newBatch(key, p)
	}
	b := p.next
	m.to.route.batch.Store(&b.route)
	b.members, b.bytes = append(b.members, m), b.bytes+len(m.operation)
	if p.inFlight == 0 || len(b.members) == batchOperationsMax || b.bytes >= batchBytesMax {
		t.flush(key, p)
	}
	return b
}

func (t *transport) newBatch(key pipelineKey, p *pipeline) *batch {
	b := &batch{}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.timer = time.AfterFunc(min(time.Millisecond<<min(p.inFlight, 16), batchGapMax), func() {
		t.batches.mutex.Lock()
		defer t.batches.mutex.Unlock()
		if p.next == b {
			t.flush(key, p)
		}
	})
	return b
}

func (all *batches) leave(b *batch, m *member) {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	if m.hasLeft = true; b.isSent && !slices.ContainsFunc(b.members, func(each *member) bool { return !each.hasLeft }) {
		b.cancel()
	}
}

// flush sends the next batch. The caller holds the mutex of batches.
func (t *transport) flush(key pipelineKey, p *pipeline) {
	b := p.next
	b.timer.Stop()
	b.members, b.isSent = filter(b.members, func(m *member) bool { return !m.hasLeft }), true
	p.next = nil
	p.inFlight++
	go func() {
		defer b.cancel()
		results, err := t.sendBatch(key, b)
		t.endBatch(key)
		for i, m := range b.members {
			if m.err = err; err == nil {
				m.result, m.err = results(i)
			}
			close(m.done)
		}
	}()
}

func (t *transport) endBatch(key pipelineKey) {
	t.batches.mutex.Lock()
	defer t.batches.mutex.Unlock()
	p := t.batches.pipelines[key]
	if p.inFlight--; p.next != nil {
		t.flush(key, p)
	} else if p.inFlight == 0 {
		delete(t.batches.pipelines, key)
	}
}

// sendBatch returns a function that decodes the response for a member. The members' timeouts limit it.
func (t *transport) sendBatch(key pipelineKey, b *batch) (func(int) (response, error), error) {
	if len(b.members) == 0 {
		return nil, nil
	}
	to := destination{base: key.base, clusterID: key.clusterID, route: &b.route, onUnreached: func() {
		for _, m := range b.members {
			m.to.onUnreached()
		}
	}}
	r := b.members[0].request
	if len(b.members) > 1 {
		operations := make([][]byte, len(b.members))
		for i, m := range b.members {
			operations[i] = m.operation
		}
		r = request{method: "POST", path: "/v1/batch", encoded: fmt.Appendf(nil, `{"operations":[%s]}`, bytes.Join(operations, []byte(",")))}
	}
	whole, err := t.send(b.ctx, to, r, key.token, outageTimeout)
	if len(b.members) == 1 {
		return func(int) (response, error) { return whole, nil }, err
	} else if err == nil && whole.node == "" { // A gateway may have no route for batches.
		t.batches.pausedAt.Store(key.base, time.Now())
		return nil, errUnbatched
	} else if key.priority == reserved && whole.Code == "overloaded" { // A node that has no capacity for the batch still has some for a release.
		return nil, errUnbatched
	}
	return func(i int) (response, error) { return whole.resultOf(i, len(b.members)) }, err
}

// resultOf returns what one of a batch's operations would have got alone.
func (whole response) resultOf(i, count int) (response, error) {
	if whole.status != http.StatusOK {
		isForAll := whole.status == http.StatusTemporaryRedirect || whole.status == http.StatusUnauthorized ||
			whole.status == http.StatusMisdirectedRequest || isTransientStatus(whole.status)
		if !isForAll {
			return response{}, errUnbatched
		}
		return whole, nil
	} else if len(whole.Results) != count {
		return response{}, errUnbatched
	}
	result := response{status: whole.Results[i].Status, node: whole.node, cluster: whole.cluster, term: whole.term, isProxied: whole.isProxied}
	if result.status == http.StatusTemporaryRedirect { // An operation's redirect has no location.
		result.status = http.StatusServiceUnavailable
	}
	return result, json.Unmarshal(whole.Results[i].Body, &result)
}
