package adopted

// A published file is a table that a program writes on this host, such as hash:/var/lib/mailman3/data/postfix_lmtp. Postfix keeps reading
// it here, and the agent imports each of its changes into a raft table for the other relays. "postraft adopt --watch" sets that up, and
// lists the file in Record.WatchedFiles.
//
// This relay never reads that raft table. So it does not notice by itself if the raft table is no longer kept current, and it misses any
// change that is made there. This file reports both.
//
// Below, a file is always named as in main.cf, by type:path, and a raft table by its bare name, such as "postfix_lmtp".

import (
	"fmt"
	"maps"
	"slices"

	"postraft/cluster/board"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
)

// publishedSubject is where each relay posts the names of the raft tables that it publishes.
const publishedSubject board.Subject = "published"

// publishedInUse returns the type:path under which an instance reads each of its published files, by raft table. If it reads
// one path with several types, the recorded type wins, because the agent still imports that one.
func publishedInUse(in instance) map[string]string {
	if len(in.record.WatchedFiles) == 0 {
		return nil
	}
	inUse := map[string]string{}
	for _, use := range in.setup.Uses() {
		file := dict.TrimProxy(use.Table)
		raftTable := in.record.WatchedFor(file)
		if raftTable == "" {
			continue
		}
		hasFoundRecordedType := inUse[raftTable] == in.record.WatchedFiles[raftTable]
		if !hasFoundRecordedType {
			inUse[raftTable] = file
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
	for raftTable, file := range in.record.WatchedFiles {
		setup.Mirrors[file] = raftTable
	}
	return setup
}

// comparePublished returns a difference for each published file whose changes do not reach its raft table. watched has the raft
// tables for which the agent has a watch_file setting.
func comparePublished(in instance, watched []string) []migration.Difference {
	var differences []migration.Difference
	inUse := publishedInUse(in)
	for _, raftTable := range slices.Sorted(maps.Keys(inUse)) {
		hasNewType := inUse[raftTable] != in.record.WatchedFiles[raftTable]
		var text string
		switch {
		case !slices.Contains(watched, raftTable):
			text = fmt.Sprintf("the agent does not watch %s, so the other relays miss its changes in table %s", inUse[raftTable], raftTable)
		case hasNewType:
			text = fmt.Sprintf("watch_file has the previous type of %s, so the other relays may miss its changes in table %s",
				inUse[raftTable], raftTable)
		default:
			continue
		}
		differences = append(differences, migration.Difference{Text: text, UnwatchedTable: raftTable})
	}
	return differences
}

// findRenamed returns the files that may have taken the place of a published file: Postfix no longer reads that, and has them in a
// parameter in which a peer still uses its raft table. It leaves out those whose type:path is in readOnPurpose.
func findRenamed(in instance, readOnPurpose []string, peers []*site.Member) []unsharedTable {
	var renamed []unsharedTable
	inUse := publishedInUse(in)
	for _, peer := range peers {
		for _, parameter := range comparedParameters() {
			for _, raftTable := range peer.RaftTablesOf(parameter) {
				if in.record.WatchedFiles[raftTable] == "" || inUse[raftTable] != "" {
					continue
				}
				if slices.Contains(in.setup.RaftTablesOf(parameter), raftTable) {
					continue
				}
				for _, file := range localFiles(in.setup, parameter) {
					if !slices.Contains(readOnPurpose, file) && !slices.Contains(localFiles(peer.Setup, parameter), file) {
						renamed = append(renamed, unsharedTable{parameter: parameter, local: file, raftTable: raftTable, peer: peer.Name})
					}
				}
			}
		}
	}
	return renamed
}

func (m *Monitor) renameFinding(dir string, u unsharedTable) finding {
	file := tablefile.ShellQuote(u.local)
	command := m.adoptCommand(dir, "--replace", "--only", file, "--watch", file, "--name", tablefile.ShellQuote(u.local+"="+u.raftTable))
	return finding{
		Summary: fmt.Sprintf("the Postfix in %s no longer reads the watched file of table %s", dir, u.raftTable),
		Details: fmt.Sprintf("%s has %s, whose entries do not reach that table, so %s misses them", u.parameter, u.local, u.peer),
		Advice: fmt.Sprintf(`to publish that file in place of the former one, run "%s" on that relay; `+
			"only if it belongs to that host alone, use --except with its name instead", command),
	}
}

// postPublished posts the raft tables whose files the given Postfix instances read, and keeps those files for PublishedFile.
func (m *Monitor) postPublished(instances []instance) error {
	published := map[string]string{}
	for _, in := range instances {
		if in.record.State != migration.Reverted {
			maps.Copy(published, publishedInUse(in))
		}
	}
	m.published.Store(&published)
	return board.Post(m.config.Board, publishedSubject, slices.Sorted(maps.Keys(published)))
}

// PublishedFile returns the type:path under which Postfix on this host reads the published file of a raft table. isPublished is false if
// it does not read that file. The method does not wait for a Check.
func (m *Monitor) PublishedFile(raftTable string) (file dict.Name, isPublished bool) {
	published := m.published.Load()
	if published == nil {
		return dict.Name{}, false
	}
	file, err := dict.ParseName((*published)[raftTable])
	return file, err == nil
}

// publisherWarnings returns a warning for each relay that will miss the change of a raft table, because it reads the published file.
func (m *Monitor) publisherWarnings(changed []string) []api.Warning {
	var warnings []api.Warning
	for server, published := range board.Posts[[]string](m.config.Board, publishedSubject) {
		for _, raftTable := range changed {
			if slices.Contains(published, raftTable) {
				text := fmt.Sprintf("%s will not see this change, because its Postfix reads the watched file of table %s",
					server.Name, raftTable)
				warnings = append(warnings, api.Warning{
					Kind:   api.WarnWatchedFile,
					Text:   text,
					Nodes:  []string{server.Name},
					Table:  raftTable,
					Advice: "make the change with the program that writes that file; the agent reverts other changes, except temporary ones",
				})
			}
		}
	}
	return warnings
}
