package adopted

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/cluster/board"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// This file puts the differences of a relay into words, and exchanges them with the other nodes.

const subject board.Subject = "migration"

// A finding is what a relay posts about one instance or one original file.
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

	// Mail is a clause that describes the impact. It is empty if the usual one fits.
	Mail string `json:"mail,omitempty"`

	// quotesEntries says that Details and Advice may have keys and values of Table, and so must not be logged.
	quotesEntries bool

	// IsSuspicion is true if the relay may differ on purpose. Such a finding does not make "postraft check" fail.
	IsSuspicion bool `json:"suspicion,omitempty"`
}

// adoptCommand returns a complete "postraft adopt --apply" for an instance. configDir may be empty.
//
// The flags may include --yes only together with --keep. Otherwise the command merges the held edits of all original files, as they
// are when it runs, and so can delete entries on every relay. The operator must see that plan first.
func (m *Monitor) adoptCommand(configDir string, flags ...string) string {
	return migration.AdoptCommand(m.config.RunDir, configDir, flags)
}

func (m *Monitor) configurationFinding(dir string, differences []migration.Difference) finding {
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
		Details: migration.JoinAbridged(texts),
		Advice:  fmt.Sprintf(`run "%s" on that relay, and update any template that has caused this`, command),
		Impact:  impactOf(differences),
		Unused:  unused,
	}
}

// impactOf returns the impact of some differences together. One whose impact is not known hides only the milder impacts, which say that
// mail flows.
func impactOf(differences []migration.Difference) api.Impact {
	var worst api.Impact
	for _, d := range differences {
		if d.Impact == api.ImpactDeferred {
			return api.ImpactDeferred // Mail that is deferred is not rejected.
		}
		worst = worst.Worse(cmp.Or(d.Impact, api.ImpactUnknown))
	}
	return worst
}

// remedyFlags returns the flags with which "postraft adopt --apply" removes some differences. --repair restores a lost watch too, but only
// --watch publishes the entries that the file has gained meanwhile. It is not combined with other repairs, because it stops at a file
// that lacks entries, and would hold them up.
func remedyFlags(differences []migration.Difference) []string {
	if slices.ContainsFunc(differences, func(d migration.Difference) bool { return d.NeedsMerge }) {
		return []string{"--repair"}
	}
	flags := []string{"--keep"}
	for _, d := range differences {
		if d.UnwatchedTable == "" {
			return []string{"--repair", "--keep", "--yes"}
		}
		flags = append(flags, "--watch", d.UnwatchedTable)
	}
	return flags
}

func (m *Monitor) peerFinding(dir string, unshared []unsharedTable) finding {
	var texts, flags, unused []string
	for _, u := range unshared {
		texts = append(texts, fmt.Sprintf("%s has %s, where %s uses the raft table %s", u.parameter, u.local, u.peer, u.raftTable))
		unused = append(unused, u.raftTable)
		if migration.DefaultTableName(u.local) != u.raftTable {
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
		Details:     migration.JoinAbridged(texts),
		Advice:      advice,
		Impact:      api.ImpactOutdated,
		Unused:      unused,
		IsSuspicion: true,
	}
}

// otherReaderFindingsLocked returns a finding for each OtherReader. A file that the agent watches or writes stays current.
func (m *Monitor) otherReaderFindingsLocked(ctx context.Context, dirByTable map[string]string, settings Settings) []finding {
	var frozen []api.AdoptedFile
	for _, f := range m.originals.Sorted() {
		if dirByTable[f.Table] != "" && !settings.Manages(f.AdoptedFile) {
			frozen = append(frozen, f.AdoptedFile)
		}
	}
	var findings []finding
	for _, reader := range migration.FindOtherReaders(ctx, m.config.Postfix, frozen, "") {
		findings = append(findings, finding{
			Summary:     reader.Summary(),
			Details:     reader.Details(),
			Advice:      reader.Advice(m.config.RunDir),
			Impact:      api.ImpactOutdated,
			IsSuspicion: true,
		})
	}
	return findings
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
		if f.quotesEntries {
			m.config.Logger.Warn("this relay differs from its migration", "what", f.Summary, "advice", "run: postraft status")
		} else {
			m.config.Logger.Warn("this relay differs from its migration", "what", f.Summary, "details", f.Details, "advice", f.Advice)
		}
	}
	m.posted = findings
	return board.Post(m.config.Board, subject, findings)
}

func (m *Monitor) allFindings(yield func(relay string, f finding) bool) {
	for server, findings := range board.Posts[[]finding](m.config.Board, subject) {
		for _, f := range findings {
			if !yield(server.Name, f) {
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
				Mail:   f.Mail,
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
