package main

import (
	"fmt"
	"strings"

	"postraft/ops/api"
	"postraft/ops/adopt"
)

// An adoptReport is the output of adopt --json.
type adoptReport struct {
	Postfix struct {
		MailVersion     string `json:"mail_version"`
		ConfigDirectory string `json:"config_directory"`
	} `json:"postfix"`
	Agent    string         `json:"agent"`              // name of its node; empty if the agent was not reached
	NoAgent  string         `json:"no_agent,omitempty"` // why the agent was not reached
	Imported bool           `json:"imported"`           // and verified
	Tables   []*adopt.Table `json:"tables"`
	*adopt.Steps
	Reload string `json:"reload"`
}

// shownDifferences is the maximum number of differences that are printed for each table.
const shownDifferences = 20

func (d *adoption) report() adoptReport {
	d.steps.Notes = d.notes()
	r := adoptReport{Imported: d.imported, Tables: d.plan.Tables, Steps: d.steps, Reload: d.stepsConfig.Reload()}
	r.Postfix.MailVersion = d.plan.Settings.Value("mail_version")
	r.Postfix.ConfigDirectory = d.plan.Settings.Value("config_directory")
	if d.status != nil {
		r.Agent = d.status.Name
	} else {
		r.NoAgent = api.Classify(d.agentErr).Text
	}
	return r
}

// notes returns the notes that do not belong to a single table.
func (d *adoption) notes() []string {
	notes := d.steps.Notes
	if d.leave {
		return append(notes, "what changes in a raft table from now on is not in the files: postraft table diff NAME FILE shows it",
			"after the change nothing on this host asks postraft any more: postraft leave ends its membership in the cluster")
	}
	notes = append(notes, d.plan.Settings.FrontEndNotes(d.steps)...)
	var watched []string
	for _, t := range d.plan.Verified() {
		if s := t.Source; s != nil && s.Kind == adopt.SourceText && len(s.Warnings) == 0 && t.State != adopt.Differs && !s.Aliases {
			watched = append(watched, t.Raft+"="+s.File)
		}
	}
	if len(watched) > 0 {
		notes = append(notes, "the files can go on being the source, if one relay has in postraft.cf: watch_file = "+
			strings.Join(watched, ", "))
	}
	return notes
}

func (d *adoption) printPlan() error {
	settings := d.plan.Settings
	var agent string
	if d.status != nil {
		agent = fmt.Sprintf("agent %s with %d raft tables", d.status.Name, len(d.status.Tables))
	} else {
		agent = "the raft tables were not looked at: " + api.Classify(d.agentErr).Text
	}
	fmt.Fprintf(d.out, "Postfix %s, configuration in %s; %s\n\n", settings.Value("mail_version"),
		settings.Value("config_directory"), agent)
	rows := d.rows()
	if d.leave {
		rows = d.leaveRows()
	}
	if err := columns(d.out, rows); err != nil {
		return err
	}
	d.printNotes()
	d.printResults()
	return d.printSteps()
}

// rows returns the rows that say what becomes of each table.
func (d *adoption) rows() [][]any {
	rows := [][]any{{"TABLE", "IN", "PROXIED", "ENTRIES", "BYTES", "SOURCE", "BECOMES"}}
	for _, t := range d.plan.Tables {
		rows = append(rows, []any{t.Name, usedIn(t), proxiedColumn(t), sourceColumn(t, func(s *adopt.Source) any { return s.Entries }),
			sourceColumn(t, func(s *adopt.Source) any { return s.Bytes }),
			sourceColumn(t, func(s *adopt.Source) any { return s.Kind }), d.outcome(t)})
	}
	return rows
}

// printResults prints what was imported, and whether the answers are equal.
func (d *adoption) printResults() {
	if d.imported {
		fmt.Fprintln(d.out)
	}
	for _, t := range d.plan.Shared() {
		if d.imported && !t.Cache && !d.leave && !t.IsKept() {
			fmt.Fprintf(d.out, "%s: %d added, %d changed, %d removed, %d unchanged\n", t.Raft, t.Counts.Added, t.Counts.Changed,
				t.Counts.Removed, t.Counts.Unchanged)
		}
	}
	for _, t := range d.plan.Shared() {
		if !t.Check.Equal() || d.imported && t.Check != nil && !t.IsKept() {
			d.printCheck(t.Raft, t.Name.String(), t.Check, shownDifferences)
		}
	}
}

// printNotes prints the notes and warnings about each table.
func (d *adoption) printNotes() {
	const maxWarnings = 5
	first := true
	note := func(t *adopt.Table, text string) {
		if first {
			fmt.Fprintln(d.out)
		}
		first = false
		fmt.Fprintf(d.out, "%s: %s\n", t.Name, text)
	}
	for _, t := range d.plan.Tables {
		if t.StaysBecause != "" && t.Help != "" {
			note(t, t.Help)
		}
		for _, u := range t.Uses {
			if u.Inside != "" && u.StaysBecause == "" && t.Raft != "" {
				note(t, fmt.Sprintf("in %s inside %s", u.Place, u.Inside))
			}
		}
		for _, text := range t.Notes {
			note(t, text)
		}
		if t.Source == nil {
			continue
		}
		for i, w := range t.Source.Warnings {
			if i == maxWarnings {
				note(t, fmt.Sprintf("%d more such lines", len(t.Source.Warnings)-maxWarnings))
				break
			}
			note(t, fmt.Sprintf("%s (taken as Postfix takes it)", w))
		}
	}
}

func usedIn(t *adopt.Table) string {
	first := t.Uses[0].Place.String()
	seen := map[string]bool{}
	for _, u := range t.Uses {
		seen[u.Place.String()] = true
	}
	if len(seen) > 1 {
		first += fmt.Sprintf(" and %d more", len(seen)-1)
	}
	return first
}

func proxiedColumn(t *adopt.Table) string {
	switch all, some := t.Proxied(); {
	case all:
		return "yes"
	case some:
		return "partly"
	default:
		return "no"
	}
}

func sourceColumn(t *adopt.Table, value func(*adopt.Source) any) any {
	if t.Source == nil {
		return "-"
	}
	return value(t.Source)
}

// outcome returns the text of the last column: what happens to the table, or why nothing does.
func (d *adoption) outcome(t *adopt.Table) string {
	if t.Raft == "" {
		return "stays: " + t.StaysBecause
	}
	name := "proxy:raft:" + t.Raft
	switch {
	case t.Check != nil && t.Check.Error != "":
		return name + ": left out, not compared"
	case !t.Check.Equal():
		return name + ": left out, answers differ"
	case t.IsKept():
		return fmt.Sprintf("%s: there and kept, %d entries differ", name, t.Conflict.Entries)
	case d.imported && t.Cache:
		return name + ": there"
	case d.imported:
		return name + ": imported"
	}
	switch t.State {
	case adopt.Absent:
		return name + ": to be made"
	case adopt.Equal:
		return name + ": there, equal"
	case adopt.Differs:
		return fmt.Sprintf("%s: CONFLICT, there with other entries: %d would be added, %d changed, %d removed", name,
			t.Counts.Added, t.Counts.Changed, t.Counts.Removed)
	case adopt.OtherType:
		return name + ": CONFLICT, there as another type"
	}
	return name
}

// printCheck prints the result of the comparison of a Postfix table with its raft table, and up to limit differences.
func (a *app) printCheck(name, old string, c *adopt.Check, limit int) {
	if c.Equal() {
		fmt.Fprintf(a.out, "%s: %d keys asked of both, %d of them made to be absent: all answers are equal, %d of them a value\n",
			name, c.Keys, c.Absent, c.Found)
		return
	}
	if c.Error != "" {
		fmt.Fprintf(a.out, "%s: NOT COMPARED: %s\n", name, c.Error)
		return
	}
	fmt.Fprintf(a.out, "%s: %d of %d answers DIFFER\n", name, c.Differ, c.Keys)
	shown := c.Differences[:min(limit, len(c.Differences))]
	for _, diff := range shown {
		fmt.Fprintf(a.out, "    %q: %s says %s, %s says %s\n", diff.Key, old, diff.Postfix.Quoted(), name, diff.Raft.Quoted())
	}
	if more := c.Differ - len(shown); more > 0 {
		fmt.Fprintf(a.out, "    and %d more\n", more)
	}
}

// printSteps prints the steps that are left to the operator.
func (d *adoption) printSteps() error {
	s := d.steps
	if len(s.FrontEnd)+len(s.Change)+len(s.PostraftCF) == 0 {
		_, err := fmt.Fprintln(d.out, "\nThere is nothing to change.")
		for _, note := range s.Notes {
			fmt.Fprintln(d.out, "Note: "+note)
		}
		return err
	}
	say := func(head string, lines ...string) {
		if len(lines) > 0 {
			fmt.Fprintf(d.out, "\n%s\n\n%s\n", head, strings.Join(lines, "\n"))
		}
	}
	what, to := "imports the tables", "the raft tables"
	if d.leave {
		what, to = "writes the files", "these tables"
	}
	if !d.imported {
		fmt.Fprintf(d.out, "\nNothing was changed. --yes %s and verifies them; then come these steps.\n", what)
	}
	if len(s.PostraftCF) > 0 {
		say("In postraft.cf on each relay, and then SIGHUP to its agent, or a restart for source:", s.PostraftCF...)
	}
	change := append(append([]string{}, s.FrontEnd...), s.Change...)
	if len(change) > 0 {
		say("To bring Postfix onto "+to+" (all of it also with --lines change):", append(change, d.stepsConfig.Reload())...)
	}
	if s.Verify != "" {
		say("To compare the answers then:", s.Verify)
	}
	if len(s.Back) > 0 {
		say("The way back while the former tables are up to date (also with --lines back; later: postraft adopt --leave):",
			append(s.Back, d.stepsConfig.Reload())...)
	}
	if notes := d.notes(); len(notes) > 0 {
		fmt.Fprintln(d.out)
		for _, n := range notes {
			fmt.Fprintln(d.out, "Note: "+n)
		}
	}
	return nil
}
