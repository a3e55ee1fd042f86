package holdfast

// nextSeen returns the revision to send as "seen", given the previous one and the IDs of the claims in use. An acknowledgment lets the
// cluster reassign the locks, so it stops short of every ended hold under which work may be running. A named holder cannot know that
// about its other processes. The cases are in test/conformance/rules/acknowledgments.json.
func nextSeen(seen int64, renewal response, isInUse map[string]bool, isNamed bool) int64 {
	if isNamed {
		return seen
	}
	var newest int64
	limit := renewal.Revision
	for _, end := range renewal.Ended.holds {
		newest = max(newest, end.Revision)
		if isInUse[end.ClaimID] {
			limit = min(limit, end.Revision-1)
		}
	}
	return max(seen, min(newest, limit))
}
