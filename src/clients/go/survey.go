package holdfast

import "slices"

// confirmations is how many times in a row an endpoint must report another cluster. A load balancer may have stray backends.
const confirmations = 16

// survey collects the cluster IDs that the configured endpoints report. The cases are in test/conformance/rules/clusters.json.
type survey struct {
	ids    map[string]string // The latest, by endpoint.
	counts map[string]int    // By endpoint.
	seen   map[string]bool   // By cluster ID.
}

func newSurvey() *survey {
	return &survey{ids: map[string]string{}, counts: map[string]int{}, seen: map[string]bool{}}
}

// record returns true if the endpoint must be queried again. currentID is empty while it is unknown.
func (s *survey) record(address, id, currentID string) bool {
	s.ids[address], s.seen[id] = id, true
	s.counts[address]++
	return currentID != "" && id != currentID && s.counts[address] < confirmations
}

// successor returns the cluster to adopt, or "". All responses must agree on it.
func (s *survey) successor(currentID string) string {
	for address, id := range s.ids {
		if len(s.seen) == 1 && id != currentID && s.counts[address] >= confirmations {
			return id
		}
	}
	return ""
}

// hasMajority reports whether the endpoints that are not silent decide the cluster. Any two such sets share an endpoint, so clients with the
// same list cannot choose different clusters. Of the default endpoints, a single node has only one.
func hasMajority(given, silent []string) bool {
	margin := len(given) - 2*len(silent)
	return margin > 0 || margin == 0 && !slices.Contains(silent, given[0]) || areDefaultEndpoints(given)
}

// mismatch returns an error if two endpoints report different clusters.
func (s *survey) mismatch() error {
	for address, id := range s.ids {
		for other, otherID := range s.ids {
			if id < otherID {
				both := address + " in " + id + " and " + other + " in " + otherID
				return &Error{Code: "two-clusters", Detail: "the endpoints belong to two clusters, " + both + ": list the nodes of only one"}
			}
		}
	}
	return nil
}
