package fsm

// WriteOrder returns the keys of a cache, the one with the oldest write first. It returns nil for other tables, and if the
// snapshot has no order. Only raft's own snapshots have one, and only these lack the time of their creation.
func (s *Snapshot) WriteOrder(table string) (keys [][]byte) {
	if t := s.State.tables[table]; t != nil && t.cache != nil && s.Created == "" {
		for _, key := range t.cache.byNumber.All() {
			keys = append(keys, key)
		}
	}
	return keys
}
