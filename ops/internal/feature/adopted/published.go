package adopted

// A published file is a table that a program writes on this host, such as hash:/var/lib/mailman3/data/postfix_lmtp. Postfix keeps reading
// it here, and the agent imports each of its changes into a raft table for the other relays. "postraft adopt --watch" sets that up, and
// lists the file in Record.Published.
//
// This relay never reads that raft table. So it does not notice by itself if the table is no longer kept current, and it misses any change
// that is made in the table. This file reports both.

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/board"
	"postraft/ops/internal/postfix/mta"
)

// publishedSubject is where each relay posts the names of the raft tables that it publishes.
const publishedSubject board.Subject = "published"

// PublishedAs returns the raft table as which the file of a table is published, or "". The type of the table may have changed since, as
// when a site has moved from hash to lmdb.
func (r *Record) PublishedAs(table string) string {
	_, path, _ := strings.Cut(table, ":")
	var withOtherType string
	for _, raftTable := range slices.Sorted(maps.Keys(r.Published)) {
		if r.Published[raftTable] == table {
			return raftTable
		}
		if strings.HasSuffix(r.Published[raftTable], ":"+path) {
			withOtherType = raftTable
		}
	}
	return withOtherType
}

// publishedInUse returns the type:path under which an instance reads each of its published files, by raft table.
func publishedInUse(in instance) map[string]string {
	if len(in.record.Published) == 0 {
		return nil
	}
	inUse := map[string]string{}
	for _, use := range in.setup.Uses() {
		table := dict.TrimProxy(use.Table)
		raftTable := in.record.PublishedAs(table)
		if raftTable != "" && inUse[raftTable] != in.record.Published[raftTable] {
			inUse[raftTable] = table
		}
	}
	return inUse
}

// withPublishedAsMirrors returns the setup of an instance, in which each published file counts as a mirror of its raft table. Both have the
// same entries, so a search of the raft tables then covers those files too.
func withPublishedAsMirrors(in instance) mta.Setup {
	setup := in.setup
	setup.Mirrors = map[string]string{}
	maps.Copy(setup.Mirrors, in.setup.Mirrors)
	for raftTable, file := range in.record.Published {
		setup.Mirrors[file] = raftTable
	}
	return setup
}

// comparePublished returns a difference for each published file whose changes do not reach its raft table. See Settings for watched.
func comparePublished(in instance, watched []string) []Difference {
	var differences []Difference
	inUse := publishedInUse(in)
	for _, raftTable := range slices.Sorted(maps.Keys(inUse)) {
		hasNewType := inUse[raftTable] != in.record.Published[raftTable]
		if hasNewType || !slices.Contains(watched, raftTable) {
			text := fmt.Sprintf("the agent does not watch %s, so the other relays miss its changes in table %s", inUse[raftTable], raftTable)
			differences = append(differences, Difference{Text: text})
		}
	}
	return differences
}

// postPublished tells all nodes for which raft tables some instances read published files.
func (m *Monitor) postPublished(instances []instance) error {
	published := map[string]string{}
	for _, in := range instances {
		if in.record.State != Left {
			maps.Copy(published, publishedInUse(in))
		}
	}
	m.published.Store(&published)
	return board.Post(m.config.Board, publishedSubject, slices.Sorted(maps.Keys(published)))
}

// PublishedFile returns the table under which Postfix on this host reads the watched file of a raft table. isPublished is false if it does
// not read that file. The method does not wait for a Check.
func (m *Monitor) PublishedFile(raftTable string) (table dict.Name, isPublished bool) {
	published := m.published.Load()
	if published == nil {
		return dict.Name{}, false
	}
	table, err := dict.ParseName((*published)[raftTable])
	return table, err == nil
}

// publisherWarnings returns a warning for each of some changed tables that a relay publishes.
func (m *Monitor) publisherWarnings(changed []string) []api.Warning {
	var warnings []api.Warning
	for _, entry := range m.config.Board.Read(publishedSubject) {
		var raftTables []string
		if err := json.Unmarshal(entry.Content, &raftTables); err != nil {
			continue // A node of an earlier release posts nothing.
		}
		for _, table := range changed {
			if slices.Contains(raftTables, table) {
				warnings = append(warnings, api.Warning{
					Kind:   api.WarnWatchedFile,
					Text:   fmt.Sprintf("%s will not see this change, because its Postfix reads the watched file of table %s", entry.Name, table),
					Nodes:  []string{entry.Name},
					Table:  table,
					Advice: "for a change on all relays, use the program that writes that file",
				})
			}
		}
	}
	return warnings
}
