package check

// This file checks who reads a mirror. A mirror lags behind its raft table and cannot report a temporary failure, so only a program
// that cannot use proxymap(8) should read one. "postraft adopt --apply" arranges that; version 1.2.0 did not.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/stamp"
)

// MirrorAdvice returns a notice for each of the named tables, or of all, that some program reads in an unsuitable form.
func (s *Site) MirrorAdvice(names []string) []string {
	var notices []string
	for _, inst := range s.instances {
		relays := "the relay"
		if nodes := inst.nodes(); len(nodes) > 0 {
			relays = strings.Join(nodes, ", ")
		}
		var reported []string
		for _, found := range slices.Concat(inst.misplacedMirrors(), inst.missingMirrors()) {
			if slices.Contains(reported, found.table) || len(names) > 0 && !slices.Contains(names, found.table) {
				continue
			}
			reported = append(reported, found.table)
			notices = append(notices, fmt.Sprintf(`%s; on %s, run "postraft adopt --apply --repair --config-dir %s", or for a mirror `+
				"that was set up by hand, see MIRRORS in postraft.cf(5)", found.effect, relays, inst.config.Dir()))
		}
	}
	return notices
}

// A mirrorFinding says what goes wrong because of the form in which a raft table is read.
type mirrorFinding struct {
	table  string
	effect string
}

// misplacedMirrors finds the mirrors that decide whether mail is accepted, and those whose changes need a reload of Postfix.
func (i *instance) misplacedMirrors() []mirrorFinding {
	var findings []mirrorFinding
	for _, name := range i.tableNames() {
		for _, u := range i.uses[name] {
			if !i.isMirror(u.Table) {
				continue
			}
			decidesAcceptance := u.role == catalog.Recipients || u.role == catalog.Domains
			// mydestination cannot do without its mirror, and other lists may refer to it.
			isRequired := u.service.OpensDirectly(u.Parameter) || maincf.Names(i.config.Value("mydestination"))[u.Table]
			switch {
			case decidesAcceptance && !isRequired:
				effect := fmt.Sprintf("%s has the mirror %s, so new recipients are rejected while it is out of date", u.Parameter, u.Table)
				findings = append(findings, mirrorFinding{table: name, effect: effect})
			case couldHaveStamp(u):
				effect := fmt.Sprintf("each change of %s in %s needs a reload of Postfix, which resets its rate limits", u.Table, u.Parameter)
				findings = append(findings, mirrorFinding{table: name, effect: effect})
			}
		}
	}
	return findings
}

// couldHaveStamp reports whether a use of a mirror lacks a stamp, in a place where one can be added.
func couldHaveStamp(u use) bool {
	value := u.service.Value(u.Parameter)
	isListMember := stamp.FitsIn(u.Parameter) && slices.Contains(dict.Words(value), u.Table)
	return isListMember && stamp.IsNeeded(u.Table) && stamp.IsMissing(value, u.Table)
}

// missingMirrors finds the raft tables that a command would have to read through proxymap(8), to which its caller cannot connect.
func (i *instance) missingMirrors() []mirrorFinding {
	var findings []mirrorFinding
	for _, parameter := range catalog.Parameters(func(entry catalog.Entry) bool { return commandOf(entry) != "" }) {
		for _, mention := range maincf.Mentions(i.config.Value(parameter)) {
			name, isRaft := strings.CutPrefix(mention.Text, dict.RaftType+":")
			if isRaft {
				command := commandOf(catalog.Named(parameter))
				effect := fmt.Sprintf("%s fails for ordinary users, because it cannot open proxy:%s in %s", command, mention.Text, parameter)
				findings = append(findings, mirrorFinding{table: name, effect: effect})
			}
		}
	}
	return findings
}

// commandOf returns a command that opens the tables of an entry as its caller, or "" if there is none.
func commandOf(entry catalog.Entry) string {
	for _, reader := range entry.Readers {
		if reader.Proxy == catalog.RunsAsCaller {
			return reader.Program
		}
	}
	return ""
}

// isMirror reports whether a table, as main.cf names it, is a local file with the content of a raft table.
func (i *instance) isMirror(table string) bool {
	return i.RaftTable(table) != "" && table == dict.TrimProxy(table) && !strings.HasPrefix(table, dict.RaftType+":")
}
