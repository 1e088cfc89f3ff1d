package adopted

// An operator may hide a mirror from other users. Most daemons of Postfix open their tables as root, so that does not disturb them. But
// virtual(8) opens its tables as the user in mail_owner, and holds all mail if it cannot.

import (
	"fmt"
	"os/user"
	"slices"
	"strings"

	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/host/acl"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/route/conf"
)

// unreadableMirrorFindings returns a finding for each mirror that virtual(8) is given, and cannot read.
func unreadableMirrorFindings(in instance) []finding {
	var mirrors []string
	for service, use := range conf.TablesOf(in.setup.Config.Services()) {
		if service.Command() == "virtual" && in.setup.Mirrors[use.Table] != "" && !slices.Contains(mirrors, use.Table) {
			mirrors = append(mirrors, use.Table)
		}
	}
	if len(mirrors) == 0 {
		return nil
	}
	owner, err := user.Lookup(in.setup.Config.Value("mail_owner"))
	if err != nil {
		return nil // The agent may run in a container without Postfix's accounts.
	}

	var findings []finding
	for _, mirror := range mirrors {
		_, path, _ := strings.Cut(mirror, ":")
		if _, isDatabase := dbfile.ParseName(mirror); isDatabase {
			path = dbfile.FileOf(mirror)
		}
		obstacle := acl.FindObstacle(path, owner)
		if obstacle == "" {
			continue
		}
		findings = append(findings, finding{
			Table:   in.setup.Mirrors[mirror],
			Summary: fmt.Sprintf("virtual(8) cannot read the mirror %s, so its mail stays in the queue", mirror),
			Details: fmt.Sprintf("the user %s has no access to %s", owner.Username, obstacle),
			Advice:  fmt.Sprintf("run on that relay: chgrp %s %[2]s && chmod g+rX %[2]s", owner.Gid, filesToOpen(mirror, path, obstacle)),
			Impact:  api.ImpactDeferred,
		})
	}
	return findings
}

// filesToOpen returns the obstacle as words for the shell. A database gets the permissions of its text at each change, so both are named.
func filesToOpen(mirror, path, obstacle string) string {
	_, text, _ := strings.Cut(mirror, ":")
	if obstacle != path || text == path {
		return tablefile.ShellQuote(obstacle)
	}
	return tablefile.ShellQuote(text) + " " + tablefile.ShellQuote(path)
}
