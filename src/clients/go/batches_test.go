package holdfast

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// batchNode serves single releases, but holds back those of the claim "blocker", so that the next ones share a batch.
type batchNode struct {
	*nodes
	blocked, alone, batches atomic.Int32
}

func startBatchNode(t *testing.T, onBatch func(w http.ResponseWriter, r *http.Request, count int)) *batchNode {
	b, done := &batchNode{}, make(chan struct{})
	server := httptest.NewServer(asNode(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/batch":
			var body struct{ Operations []object }
			json.NewDecoder(r.Body).Decode(&body)
			b.batches.Add(1)
			onBatch(w, r, len(body.Operations))
			return
		case "/v1/claims/blocker":
			b.blocked.Add(1)
			<-done
		case "/v1/claims/a":
			b.alone.Add(1)
			time.Sleep(20 * time.Millisecond)
		}
		fmt.Fprint(w, "{}")
	}))
	var err error
	b.nodes, err = newNodes(Options{Endpoints: []string{server.URL}, Timeout: time.Minute})
	check(t, err)
	t.Cleanup(func() { close(done); b.disconnect(); server.Close() })
	go b.release("blocker", 0)
	until(func() bool { return b.blocked.Load() > 0 })
	return b
}

func (b *batchNode) release(claim string, timeout time.Duration) error {
	_, err := b.request(background, request{method: "DELETE", path: "/v1/claims/" + claim, operation: "release", claim: claim, timeout: timeout})
	return err
}

// releaseAll sends eight concurrent releases. Every other one has this timeout, unless it is 0.
func (b *batchNode) releaseAll(t *testing.T, timeout time.Duration) {
	var all sync.WaitGroup
	for i := 0; i < 8; i++ {
		all.Add(1)
		go func(timeout time.Duration) {
			defer all.Done()
			if err := b.release("a", timeout); err != nil && timeout == 0 {
				t.Error(err)
			}
		}(timeout * time.Duration(i%2))
	}
	all.Wait()
}

func serveResults(w http.ResponseWriter, count int) {
	results := make([]object, count)
	for i := range results {
		results[i] = object{"status": 200, "body": object{}}
	}
	json.NewEncoder(w).Encode(object{"results": results})
}

func TestAloneABatchOutlivesSomeOfItsCallers(t *testing.T) {
	t.Parallel()
	var fullBatches, abandoned atomic.Int32
	b := startBatchNode(t, func(w http.ResponseWriter, r *http.Request, count int) {
		if count == 8 {
			if !sleep(r.Context(), 400*time.Millisecond) {
				abandoned.Add(1)
			}
			fullBatches.Add(1)
		}
		serveResults(w, count)
	})

	for fullBatches.Load() == 0 {
		b.releaseAll(t, 100*time.Millisecond)
	}

	if abandoned.Load() > 0 {
		t.Error("the batch was canceled")
	}
}

func TestAloneSendsTheReleasesOfARejectedBatchAlone(t *testing.T) {
	t.Parallel()
	for code, status := range map[string]int{"overloaded": 503, "too-large": 413, "internal": 500, "no results": 200} {
		var rejected atomic.Int32
		code, status := code, status
		b := startBatchNode(t, func(w http.ResponseWriter, _ *http.Request, count int) {
			if rejected.Add(int32(count)) > 8 {
				serveResults(w, count)
				return
			}
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"code":%q}`, code)
		})

		for b.batches.Load() == 0 {
			b.releaseAll(t, 0)
		}

		if rejected.Load() > 8 {
			t.Errorf("%s: 8 releases were in batches %d times", code, rejected.Load())
		}
	}
}

func TestAlonePausesBatchesAfterAGatewaysResponse(t *testing.T) {
	t.Parallel()
	for _, status := range []int{404, 503} {
		status := status
		var rejected atomic.Int32
		b := startBatchNode(t, func(w http.ResponseWriter, _ *http.Request, count int) {
			if rejected.Add(int32(count)) > 8 {
				serveResults(w, count)
				return
			}
			w.Header().Del("Holdfast-Node")
			w.WriteHeader(status)
		})
		begun := time.Now()
		for b.batches.Load() == 0 {
			b.releaseAll(t, 0)
		}

		b.releaseAll(t, 0)

		if rejected.Load() > 8 && time.Since(begun) < batchPause {
			t.Error("another batch followed a", status)
		}
	}
}
