package statuscmd

// This file prints the full status, which a pipe always gets, and a terminal with --verbose. Scripts parse it.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/api"
)

func (c *statusCommand) printText(status api.Status) {
	c.printWarnings(status)
	c.printNode(status)
	c.printAliases(status)
	c.printMirrors(status)
	c.printTables(status)
}

func (c *statusCommand) printWarnings(status api.Status) {
	warnings := slices.Clone(status.Warnings)
	if refill := describeRefill(status.Fallbacks); refill != "" {
		warnings = append(warnings, refill)
	}
	for _, warning := range warnings {
		c.PrintItem("WARNING: ", warning)
	}
	if len(warnings) > 0 {
		c.PrintBlankLine()
	}
}

// describeRefill warns of the fallback copies that are being filled again, or returns "" if there are none. The agent reports no problem
// for them, because a refill defers no mail while the server is up, and so must not fail a health check.
func describeRefill(fallbacks []api.FallbackState) string {
	var tables []string
	for _, state := range fallbacks {
		if state.Refilling {
			tables = append(tables, state.Table)
		}
	}
	if len(tables) == 0 {
		return ""
	}
	return fmt.Sprintf("the fallback %s of %s %s being filled again, because Postfix's encoding or a column's type has changed; "+
		"an outage would defer some mail to existing recipients, so keep the server up until this ends",
		plural.Form(len(tables), "copy", "copies"), strings.Join(tables, ", "), plural.Form(len(tables), "is", "are"))
}

func (c *statusCommand) printNode(status api.Status) {
	role := status.State
	if status.Role != "" {
		role = status.Role + ", " + status.State
	}
	lookups := "answered"
	if !status.Ready {
		lookups = "not answered: " + status.NotReady
	}

	g := &screen.Grid{}
	g.Add("node", fmt.Sprintf("%s (%s), postraft %s", status.Name, status.ID, status.Version))
	g.Add("role", fmt.Sprintf("%s, term %d", role, status.Term))
	g.Add("leader", describeLeader(status))
	g.Add("lookups", lookups)
	g.Add("behind", fmt.Sprintf("%d entries (applied %d, committed %d, last in the log %d)",
		status.Behind, status.AppliedIndex, status.CommitIndex, status.LastLogIndex))
	g.Add("voters", strings.Join(status.Voters, " "))
	g.Add("members", describeMembers(status))
	g.Add("address", status.Address+", gossip "+status.Gossip)
	if status.Snapshots != nil {
		g.Add("snapshots", describeSnapshots(*status.Snapshots))
	}
	if status.NoSnapshots {
		g.Add("note", noSnapshotsText)
	}
	addCertificateRows(g, status)
	for _, note := range status.Notes {
		g.Add("note", note)
	}
	if status.Killed != "" {
		g.Add("note", status.Killed)
	}
	addAnswerAges(g, status.Fallbacks)
	for _, state := range status.Postfix {
		g.Add("Postfix", state.ConfigDir+": "+state.String())
	}
	if status.ConsoleURL != "" && screen.IsTerminal(c.Stdout) {
		g.Add("console", status.ConsoleURL)
	}
	c.PrintGrid(g)
}

// addAnswerAges describes the fallback copies whose answers can be older than their last sync.
func addAnswerAges(g *screen.Grid, copies []api.FallbackState) {
	for _, state := range copies {
		if state.MaxAgeSeconds > 0 {
			g.Add("copy", fmt.Sprintf("an answer for %s can be up to %d min old, because it may depend on more than the reader can watch",
				state.Table, state.MaxAgeSeconds/60))
		}
	}
}

func describeMembers(status api.Status) string {
	text := fmt.Sprintf("%d alive", len(status.Alive))
	if len(status.Failed) > 0 {
		text += fmt.Sprintf(", %d failed: %s", len(status.Failed), strings.Join(status.Failed, " "))
	}
	return text
}

func describeSnapshots(snapshots api.SnapshotState) string {
	if snapshots.AgeSeconds == nil {
		return "none yet in " + snapshots.Dir
	}
	age := time.Duration(*snapshots.AgeSeconds) * time.Second
	return fmt.Sprintf("the newest in %s is %v old", snapshots.Dir, age)
}

func describeLeader(status api.Status) string {
	lastContact := time.Duration(status.LastContactMS) * time.Millisecond
	switch {
	case status.Leader == "":
		return fmt.Sprintf("none for %v", lastContact)
	case status.State == "leader":
		return status.Leader
	default:
		return fmt.Sprintf("%s, last contact %v ago", status.Leader, lastContact)
	}
}

// addCertificateRows describes the certificate of the HTTPS API, if the agent serves it.
func addCertificateRows(g *screen.Grid, status api.Status) {
	if status.APIFingerprint != "" {
		g.Add("API", "certificate "+status.APIFingerprint)
	}
	selfSigned := status.APICertificate
	if selfSigned == nil {
		return
	}
	g.Add("", "for "+strings.Join(selfSigned.Names, " ")+", until "+selfSigned.Expires.Format(time.DateOnly))
	if selfSigned.Fingerprint != status.APIFingerprint {
		g.Add("", "browsers and curl see the renewed "+selfSigned.Fingerprint)
	}
	g.Add("", "fetch it: "+selfSigned.Fetch)
	if selfSigned.Renew != "" {
		g.Add("", "get one for all names of this host: "+selfSigned.Renew)
	}
}

func (c *statusCommand) printAliases(status api.Status) {
	if len(status.Aliases) == 0 {
		return
	}
	g := screen.NewGrid("ALIAS", "TABLE")
	for _, alias := range status.Aliases {
		g.Add(alias.Name, alias.Table)
	}
	c.PrintBlankLine()
	c.PrintGrid(g)
}

func (c *statusCommand) printMirrors(status api.Status) {
	if len(status.Mirrors) == 0 {
		return
	}
	g := screen.NewGrid("MIRROR", "TABLE", "VERSION", "STATE")
	for _, mirror := range status.Mirrors {
		state := "current"
		if mirror.Error != "" {
			state = "failed" // the warnings give the reason
		} else if mirror.Stale {
			state = "stale"
		} else if !mirror.Current {
			state = "being written"
		}
		g.Add(mirror.Target, mirror.Table, mirror.Version, state)
	}
	c.PrintBlankLine()
	c.PrintGrid(g)
}

func (c *statusCommand) printTables(status api.Status) {
	if len(status.Tables) == 0 {
		return
	}
	g := screen.NewGrid("TABLE", "TYPE", "ENTRIES", "BYTES", "VERSION", "EARLIEST")
	for _, table := range status.Tables {
		g.Add(table.Name, table.Type, table.Entries, table.Bytes, table.Version, table.Earliest)
	}
	c.PrintBlankLine()
	c.PrintGrid(g)
}
