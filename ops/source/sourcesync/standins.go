package sourcesync

// A migration can replace mysql:/etc/postfix/alias.cf with raft:alias, and synchronize that from the same server. Postfix then still asks
// this original first, and the raft table only stands in for it. The nodes tell each other two things about that, in their sourceReports:
//
//   - Each relay says whether its Postfix asks the original. If one does not, a sync keeps its limits (deletions.go).
//   - The node that reads the database says whether the table is emptied: it has come back without entries, as after a restore that has
//     gone wrong. All relays then answer from the raft table.

import "slices"

// hasOriginalEverywhere reports whether Postfix asks the original of a table on each node that defines its source.
func (s *Syncer) hasOriginalEverywhere(table string) bool {
	lacksOriginal := func(d definer) bool { return !d.HasOriginal }
	return s.hasOriginal(table) && !slices.ContainsFunc(s.definersOf(table), lacksOriginal)
}

// HasOriginalAnywhere reports whether some relay sends its lookups in a raft table to the SQL or LDAP server. It does not block.
func (s *Syncer) HasOriginalAnywhere(table string) bool {
	return s.hasOriginal(table) || slices.ContainsFunc(s.definersOf(table), func(d definer) bool { return d.HasOriginal })
}

// definersOf returns the nodes that define the source of a table.
func (s *Syncer) definersOf(table string) []definer {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	return c.site.Load().sources[table].definers
}

func (s *Syncer) hasOriginal(table string) bool {
	return s.config.HasOriginal != nil && s.config.HasOriginal(table)
}

// isStandIn reports whether Postfix on this host needs the raft table of a source only while its server is down.
func (s *Syncer) isStandIn(src *trackedSource) bool {
	return src.table.Source.IsFallback() || s.hasOriginal(src.table.Table)
}

// IsEmptied reports whether the last sync of a table has found it emptied. It does not block.
func (s *Syncer) IsEmptied(table string) bool {
	c := s.coordinator.Load()
	return c != nil && c.site.Load().sources[table].isEmptied()
}

func (s sharedSource) isEmptied() bool {
	reader, _ := s.reader()
	return reader.IsEmptied
}

// announceEmptiedLocked calls Config.EmptiedChanged if other tables are emptied than at its last call. The relay then avoids an emptied
// table before its status says so.
func (c *Coordinator) announceEmptiedLocked(known *site) {
	var emptied []string
	for table, shared := range known.sources {
		if shared.isEmptied() {
			emptied = append(emptied, table)
		}
	}
	slices.Sort(emptied)
	if !slices.Equal(emptied, c.emptied) && c.syncer.config.EmptiedChanged != nil {
		c.syncer.config.EmptiedChanged()
	}
	c.emptied = emptied
}
