package holdfast

// The assignment of Divide's keys to its workers, by consistent hashing with bounded loads. Every library must compute the same result: see
// test/conformance/rules/divide.json.

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// hashesPerWorker gives each worker 32 points on the ring.
const hashesPerWorker = 4

// workersLockOf names the lock that each worker holds in shared mode. Its fencing token identifies the worker.
func workersLockOf(name string) string { return trimName(name) + "/workers" }

func keyLockOf(name, key string) string { return trimName(name) + "/keys/" + NameOf(key) }

type placedKey struct {
	key, name string
	point     uint32
}

// placeKeys orders and hashes the keys. That is most of the work, and does not depend on the workers.
func placeKeys(keys map[string]bool) []placedKey {
	placed := make([]placedKey, 0, len(keys))
	for key := range keys {
		name := NameOf(key)
		hash := sha256.Sum256([]byte(name))
		placed = append(placed, placedKey{key, name, binary.BigEndian.Uint32(hash[:])})
	}
	slices.SortFunc(placed, func(a, b placedKey) int { return strings.Compare(a.name, b.name) })
	return placed
}

// assign returns the worker of each key. Their numbers of keys differ by at most one. There must be a worker.
func assign(workers map[int64]bool, keys []placedKey) []int64 {
	var ranked []int64
	for worker := range workers {
		ranked = append(ranked, worker)
	}
	slices.Sort(ranked)
	var ring []uint64 // Each entry has a point in its upper half, and a worker's rank in the lower.
	for rank, worker := range ranked {
		for i := 0; i < hashesPerWorker; i++ {
			hash := sha256.Sum256(fmt.Appendf(nil, "%d/%d", worker, i))
			for at := 0; at < len(hash); at += 4 {
				ring = append(ring, uint64(binary.BigEndian.Uint32(hash[at:]))<<32|uint64(rank))
			}
		}
	}
	slices.Sort(ring)
	share, extras := len(keys)/len(ranked), len(keys)%len(ranked)
	loads, result := make([]int, len(ranked)), make([]int64, len(keys))
	for i, each := range keys {
		at, _ := slices.BinarySearch(ring, uint64(each.point)<<32)
		for loads[uint32(ring[at%len(ring)])] >= share+min(extras, 1) {
			at++
		}
		rank := uint32(ring[at%len(ring)])
		if loads[rank]++; loads[rank] > share {
			extras--
		}
		result[i] = ranked[rank]
	}
	return result
}
