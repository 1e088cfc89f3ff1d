package adopted

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/internal/board"
	"postraft/ops/internal/postfix/localtarget"
)

// This file puts the differences of a relay into words, and exchanges them with the other nodes.

const (
	subject board.Subject = "migration"

	// maxShownDifferences keeps a warning readable if a template has restored dozens of tables.
	maxShownDifferences = 4
)

// A finding is what a relay posts about one instance or one original file. It has no key or value of any table.
type finding struct {
	Table   string    `json:"table,omitempty"` // empty if it concerns the configuration
	Summary string    `json:"summary"`         // identifies the finding among those of its relay
	Details string    `json:"details"`
	Advice  string    `json:"advice"`
	Since   time.Time `json:"since"`

	// Impact is that on the mail of the relay that has posted the finding. It is empty if it is not known.
	Impact api.Impact `json:"impact,omitempty"`

	// Unused lists the raft tables whose changes do not reach the relay's Postfix.
	Unused []string `json:"unused,omitempty"`

	// IsSuspicion is true if the relay may differ on purpose. Such a finding does not make "postraft check" fail.
	IsSuspicion bool `json:"suspicion,omitempty"`
}

// adoptCommand returns a complete "postraft adopt --apply" for an instance. configDir may be empty.
//
// The flags may include --yes only together with --keep. Otherwise the command carries over the edits of all original files, as they
// are when it runs, and so can delete entries on every relay. The operator must see that plan first.
func (m *Monitor) adoptCommand(configDir string, flags ...string) string {
	return adoptCommand(m.config.RunDir, configDir, flags)
}

func adoptCommand(runDir, configDir string, flags []string) string {
	words := append([]string{"postraft", "adopt", "--apply"}, flags...)
	if configDir != "" {
		words = append(words, "--config-dir", tablefile.ShellQuote(configDir))
	}
	if runDir != api.DefaultRunDir && runDir != "" {
		words = append(words, "--run-dir", tablefile.ShellQuote(runDir))
	}
	return strings.Join(words, " ")
}

func (m *Monitor) configurationFinding(dir string, differences []Difference) finding {
	var texts, unused []string
	for _, d := range differences {
		texts = append(texts, d.Text)
		if d.Table != "" && d.Impact == api.ImpactRejected { // With any other impact, Postfix still reads the table.
			unused = append(unused, d.Table)
		}
	}
	command := m.adoptCommand(dir, remedyFlags(differences)...)
	return finding{
		Summary: fmt.Sprintf("the Postfix in %s is no longer as it was migrated", dir),
		Details: joinAbridged(texts),
		Advice:  fmt.Sprintf(`run "%s" on that relay, and update any template that has caused this`, command),
		Impact:  impactOf(differences),
		Unused:  unused,
	}
}

// remedyFlags returns the flags with which "postraft adopt --apply" removes some differences. --repair restores a lost watch too, but only
// --watch publishes the entries that the file has gained meanwhile. It is not combined with other repairs, because it stops at a file
// that lacks entries, and would hold them up.
func remedyFlags(differences []Difference) []string {
	flags := []string{"--keep"}
	for _, d := range differences {
		if d.unwatchedTable == "" {
			return []string{"--repair", "--keep", "--yes"}
		}
		flags = append(flags, "--watch", d.unwatchedTable)
	}
	return flags
}

func (m *Monitor) peerFinding(dir string, unshared []unsharedTable) finding {
	var texts, flags, unused []string
	for _, u := range unshared {
		texts = append(texts, fmt.Sprintf("%s has %s, where %s uses the raft table %s", u.parameter, u.local, u.peer, u.raftTable))
		unused = append(unused, u.raftTable)
		if fileNameOf(u.local) != u.raftTable {
			flags = append(flags, "--name", tablefile.ShellQuote(u.local+"="+u.raftTable))
		}
	}
	advice := fmt.Sprintf(`to finish the migration, run "%s" there; only if a table belongs to that host alone, add --except with its name`,
		m.adoptCommand(dir, flags...))

	// This host may replace one that has published files. Without --watch, the migration would take those out of main.cf.
	var watches []string
	for _, table := range m.config.Unwatched() {
		if slices.Contains(unused, table) {
			watches = append(watches, "--watch", table)
		}
	}
	if len(watches) > 0 {
		advice = fmt.Sprintf(`to finish the migration, run "%s" there; omit --watch only if no program on that host writes the file`,
			m.adoptCommand(dir, slices.Concat([]string{"--keep"}, watches, flags)...))
	}
	return finding{
		Summary:     fmt.Sprintf("the Postfix in %s still reads files that other relays have migrated", dir),
		Details:     joinAbridged(texts),
		Advice:      advice,
		Impact:      api.ImpactOutdated,
		Unused:      unused,
		IsSuspicion: true,
	}
}

// joinAbridged joins the first of some clauses, and counts the others.
func joinAbridged(clauses []string) string {
	if hidden := len(clauses) - maxShownDifferences; hidden > 0 {
		return fmt.Sprintf("%s; and %d more", strings.Join(clauses[:maxShownDifferences], "; "), hidden)
	}
	return strings.Join(clauses, "; ")
}

// unreadableEditFinding reports an original file that has a new size or modification time, and whose entries are unknown. They may well
// equal those of the table.
func (m *Monitor) unreadableEditFinding(f *trackedFile, configDir string) finding {
	return finding{
		Table:   f.Table,
		Summary: fmt.Sprintf("the adopted file %s was rewritten, and the agent cannot compare it with table %s", f.Path, f.Table),
		Details: "the agent cannot read its entries; if they have changed since the migration, Postfix does not see that",
		Advice: fmt.Sprintf(`to compare it and merge any changes into the table, run "%s" on that relay; if the file is obsolete, rename it`,
			m.adoptCommand(configDir, "--repair")),
		Impact: api.ImpactUnknown,
	}
}

// emptiedFinding reports an original file that has lost all its entries. No merge applies that, so the advice names "postraft delete".
func (m *Monitor) emptiedFinding(f *trackedFile, configDir string) finding {
	return finding{
		Table:   f.Table,
		Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table),
		Details: fmt.Sprintf("it has no entries any more, but the table keeps %d of them", len(f.merge.Spared)),
		Advice: fmt.Sprintf(`to list their keys and end this warning, run "%s" on that relay; to remove an entry, use postraft delete`,
			m.adoptCommand(configDir, "--repair")),
		Impact: api.ImpactOutdated,
	}
}

func (m *Monitor) editFinding(f *trackedFile, configDir string) finding {
	if f.edit.File == nil {
		return m.unreadableEditFinding(f, configDir)
	}
	if len(f.merge.Spared) > 0 && f.edit.LeavesNoEntries(f.Type) {
		return m.emptiedFinding(f, configDir)
	}
	builder := "postmap"
	if f.Type == dict.TypeAliases {
		builder = "newaliases"
	}
	event := "it was edited after the migration"
	switch {
	case f.WasRemoved || len(f.merge.Spared) > 0 && f.editStamp != f.stamp:
		event = "it was replaced after the migration"
	case f.HasOldDifference() && f.editStamp != f.stamp:
		event = "it was edited after the migration, and already differed from its database before"
	case f.HasOldDifference():
		event = "it already differed from its database at the migration"
	}
	details := fmt.Sprintf("%s, and %s does not update the table (%s)", event, builder, f.merge.Counts())
	advice := fmt.Sprintf(`to merge only those changes into the table, run "%s" on that relay; to discard them, rename the file`,
		m.adoptCommand(configDir, "--repair"))

	switch {
	case f.Type == dict.TypeAliases && len(f.merge.LocalTargets()) > 0:
		details += "; a new alias " + localtarget.Consequence
		advice = "move such aliases to a file that is not migrated, and add that to alias_maps; then, " + advice
	case f.merge.Entries.Digest() == f.edit.File.Digest():
		// A watched file replaces the whole table, which loses nothing only while nobody else has changed that.
		advice += "; to let the file replace the table whenever it changes, reload the agent with this in postraft.cf: watch_file = " +
			WatchSetting(f.AdoptedFile)
	}
	return finding{
		Table:   f.Table,
		Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table),
		Details: details,
		Advice:  advice,
		Impact:  api.ImpactOutdated,
	}
}

// postLocked replaces this relay's findings on the board, and logs the new ones.
func (m *Monitor) postLocked(findings []finding) error {
	for i, f := range findings {
		known := slices.IndexFunc(m.posted, func(earlier finding) bool { return earlier.Summary == f.Summary })
		if known >= 0 {
			findings[i].Since = m.posted[known].Since
			continue
		}
		findings[i].Since = time.Now()
		m.config.Logger.Warn("this relay differs from its migration", "what", f.Summary, "details", f.Details, "advice", f.Advice)
	}
	m.posted = findings
	return board.Post(m.config.Board, subject, findings)
}

// allFindings yields the findings of all relays, with their names.
func (m *Monitor) allFindings(yield func(relay string, f finding) bool) {
	for _, entry := range m.config.Board.Read(subject) {
		var findings []finding
		if err := json.Unmarshal(entry.Content, &findings); err != nil {
			continue // A node of an earlier release posts nothing.
		}
		for _, f := range findings {
			if !yield(entry.Name, f) {
				return
			}
		}
	}
}

// Warnings returns the differences of all relays, for the status. Relays with the same difference and the same remedy share a warning.
// It does not wait for a Check.
func (m *Monitor) Warnings() []api.Warning {
	var warnings []api.Warning
	for relay, f := range m.allFindings {
		origin := api.Origin{Kind: api.OriginOther, Name: f.Summary} // The summary identifies a finding, also on other relays.
		i := slices.IndexFunc(warnings, func(w api.Warning) bool { return w.Origin == origin && w.Advice == f.Advice })
		if i < 0 {
			i = len(warnings)
			warnings = append(warnings, api.Warning{
				Kind:   api.WarnAdoptedFile,
				Table:  f.Table,
				Since:  f.Since.Local(),
				Cause:  f.Details,
				Advice: f.Advice,
				Origin: origin,
			})
		}
		warning := &warnings[i]
		warning.Nodes = append(warning.Nodes, relay)
		warning.Text = fmt.Sprintf("on %s, %s", strings.Join(warning.Nodes, " and "), f.Summary)
		warning.Impact = warning.Impact.Worse(f.Impact)
	}
	return warnings
}

// IgnoredChangeWarnings returns a warning for each of some changed tables that a relay's Postfix does not read.
func (m *Monitor) IgnoredChangeWarnings(changed []string) []api.Warning {
	relaysByTable := map[string][]string{}
	for relay, f := range m.allFindings {
		for _, table := range f.Unused {
			relaysByTable[table] = append(relaysByTable[table], relay)
		}
	}
	warnings := m.publisherWarnings(changed)
	for _, table := range changed {
		relays := slices.Compact(relaysByTable[table])
		if len(relays) == 0 {
			continue
		}
		warnings = append(warnings, api.Warning{
			Kind:   api.WarnAdoptedFile,
			Text:   fmt.Sprintf("the change has no effect on %s, where Postfix does not read table %s", strings.Join(relays, " and "), table),
			Nodes:  relays,
			Table:  table,
			Advice: "for the remedy, run: postraft status",
		})
	}
	return warnings
}

// Review is like Warnings, for "postraft check". The findings that may be intended are its remarks.
func (m *Monitor) Review() api.Review {
	var review api.Review
	for relay, f := range m.allFindings {
		problem := api.Problem{
			Kind:    api.MigrationDrift,
			Table:   f.Table,
			Message: fmt.Sprintf("on %s, %s: %s", relay, f.Summary, f.Details),
			Hint:    f.Advice,
		}
		if f.IsSuspicion {
			review.Remarks = append(review.Remarks, problem.OnNodes(relay))
		} else {
			review.Problems = append(review.Problems, problem.OnNodes(relay))
		}
	}
	return review
}
