package statuscmd

// This file prints the lines that follow the verdict of "postraft status" on a terminal, one for each part of the site:
//
//	Postfix   connected; 204 lookups since the agent started
//	Cluster   3 of 3 nodes are up, and mx2 is the leader
//	Tables    6, with 4,310 entries
//
// Identifiers, such as node IDs and the fingerprint of the certificate, are left to --verbose.

import (
	"fmt"
	"time"

	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/api"
)

const noSnapshotsText = "no node saves snapshots; set snapshot_dir, and restart the agent"

func (c *statusCommand) printOverview(status api.Status) {
	for _, line := range describePostfix(status) {
		c.printPart("Postfix", line)
	}
	c.printPart("Cluster", describeCluster(status))
	c.printPart("Tables", describeTables(status))
	for _, dependency := range status.Dependencies {
		c.printDatabase(dependency)
		if len(dependency.Obstacles) > 0 {
			c.printPart("Outage", describe.Dependency(dependency))
		}
	}
	c.printPart("Refill", describeRefill(status.Fallbacks))
	if status.Snapshots != nil {
		c.printPart("Backup", describeBackup(*status.Snapshots))
	}
	if status.NoSnapshots {
		c.printPart("Backup", noSnapshotsText)
	}
	c.printPart("Console", status.ConsoleURL)
	c.printPart("Agent", describeAgent(status))

	details := c.Suggest("status --verbose").String()
	if len(status.Notes) > 0 {
		details = plural.Count(len(status.Notes), "note", "notes") + ": " + details
	}
	c.printPart("Details", details)
}

// printPart prints one line of the overview, unless its text is empty.
func (c *statusCommand) printPart(label, text string) {
	c.PrintItem(fmt.Sprintf("%-10s", label), text)
}

// describePostfix returns a line for each Postfix instance. It names their directories only if there are several.
func describePostfix(status api.Status) []string {
	if len(status.Postfix) == 0 {
		return []string{"no instance is known on this host"}
	}
	var lines []string
	for _, state := range status.Postfix {
		line := state.String()
		if state.Connection == api.PostfixConfigured && state.Lookups == 0 {
			line += "; reload Postfix after an edit"
		}
		if len(status.Postfix) > 1 {
			line = state.ConfigDir + ": " + line
		}
		lines = append(lines, line)
	}
	return lines
}

func describeCluster(status api.Status) string {
	if len(status.Voters) == 0 {
		return "not joined yet"
	}
	nodes := plural.Count(len(status.Alive)+len(status.Failed), "node", "nodes")
	text := fmt.Sprintf("%d of %s %s up", len(status.Alive), nodes, plural.Form(len(status.Alive), "is", "are"))
	if status.Leader == "" {
		return text + ", and there is no leader"
	}
	return text + ", and " + status.Leader + " is the leader"
}

// describeTables returns a text such as "12, with 840 entries and 1 mirror".
func describeTables(status api.Status) string {
	totals := describe.TotalsOf(status.Tables)
	if totals.Tables == 0 {
		return "none"
	}
	text := fmt.Sprintf("%d, with %s", totals.Tables, totals.DescribeEntries())
	if len(status.Mirrors) > 0 {
		text += " and " + plural.Count(len(status.Mirrors), "mirror", "mirrors")
	}
	return text
}

// printDatabase says which tables Postfix looks up on a database. It prints nothing for another dependency.
func (c *statusCommand) printDatabase(dependency api.Dependency) {
	if dependency.Tables > 0 {
		text := describe.TablesOn(dependency.Without, dependency.Tables)
		if dependency.LoginRefused {
			text += "; postraft does not answer while the login is refused"
		} else if len(dependency.Obstacles) == 0 {
			text += describe.AnswersWhileDown
		}
		c.printPart("Database", text)
	}
	if dependency.NeedsRepair {
		c.printPart("Repair", "changes in "+dependency.Without+" take effect only with the next sync, as in version 1.5; run: "+
			c.Suggest("adopt --apply --repair").With("--config-dir", dependency.Instance).String())
	}
}

func describeBackup(snapshots api.SnapshotState) string {
	if snapshots.Newest.IsZero() {
		return describeSnapshots(snapshots)
	}
	return screen.FormatWhen(snapshots.Newest, time.Now()) + ", in " + snapshots.Dir
}

func describeAgent(status api.Status) string {
	text := fmt.Sprintf("%s, postraft %s", status.Name, status.Version)
	if status.Killed != "" {
		text += "; " + status.Killed
	}
	return text
}
