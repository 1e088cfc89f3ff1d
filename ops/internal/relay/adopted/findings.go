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
	"postraft/ops/internal/relay/board"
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
}

// repairCommand returns the complete command that removes the differences of an instance. configDir may be empty.
func (m *Monitor) repairCommand(configDir string) string {
	command := "postraft adopt --apply --repair --yes"
	if configDir != "" {
		command += " --config-dir " + tablefile.ShellQuote(configDir)
	}
	if m.config.RunDir != api.DefaultRunDir {
		command += " --run-dir " + tablefile.ShellQuote(m.config.RunDir)
	}
	return command
}

func (m *Monitor) configurationFinding(dir string, differences []Difference) finding {
	var texts []string
	for _, d := range differences {
		texts = append(texts, d.Text)
	}
	if hidden := len(texts) - maxShownDifferences; hidden > 0 {
		texts = append(texts[:maxShownDifferences], fmt.Sprintf("and %d more", hidden))
	}
	return finding{
		Summary: fmt.Sprintf("the Postfix in %s is no longer as it was migrated", dir),
		Details: strings.Join(texts, "; "),
		Advice:  fmt.Sprintf(`run "%s" on that relay, and update any template that has caused this`, m.repairCommand(dir)),
	}
}

func (m *Monitor) editFinding(f *trackedFile, configDir string) finding {
	builder := "postmap"
	if f.Type == dict.TypeAliases {
		builder = "newaliases"
	}
	details := fmt.Sprintf("it was edited after the migration, and %s does not update the table", builder)
	if f.edit.File != nil {
		details += fmt.Sprintf(" (%s)", f.merge.Counts())
	}
	advice := fmt.Sprintf(`to merge only that edit into the table, run "%s" on that relay; to discard it, rename the file`,
		m.repairCommand(configDir))

	// A watched file replaces the whole table, which loses nothing only while nobody else has changed that.
	if f.edit.File != nil && f.merge.Entries.Digest() == f.edit.File.Digest() {
		advice += "; to let the file replace the table whenever it changes, reload the agent with this in postraft.cf: " + watchSetting(f)
	}
	return finding{
		Table:   f.Table,
		Summary: fmt.Sprintf("the adopted file %s differs from table %s", f.Path, f.Table),
		Details: details,
		Advice:  advice,
	}
}

func watchSetting(f *trackedFile) string {
	word := f.Table + "=" + f.Path
	if f.Type == dict.TypeAliases {
		word = f.Type + ":" + word
	}
	if strings.ContainsAny(word, dict.Separators) {
		word = "{" + word + "}"
	}
	return "watch_file = " + word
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

// Warnings returns the differences of all relays, for the status. It does not wait for a Check.
func (m *Monitor) Warnings() []api.Warning {
	var warnings []api.Warning
	for relay, f := range m.allFindings {
		warnings = append(warnings, api.Warning{
			Kind:  api.WarnAdoptedFile,
			Text:  fmt.Sprintf("on %s, %s", relay, f.Summary),
			Nodes: []string{relay},
			Table: f.Table,
			Since: f.Since.Local(),
			Cause: f.Details + "; " + f.Advice,
		})
	}
	return warnings
}

// Problems is like Warnings, for "postraft check".
func (m *Monitor) Problems() api.Problems {
	var problems api.Problems
	for relay, f := range m.allFindings {
		problem := api.Problem{
			Kind:    api.MigrationDrift,
			Table:   f.Table,
			Message: fmt.Sprintf("on %s, %s: %s", relay, f.Summary, f.Details),
			Hint:    f.Advice,
		}
		problems = append(problems, problem.OnNodes(relay))
	}
	return problems
}
