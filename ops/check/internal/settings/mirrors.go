package settings

// This file checks who reads a mirror. A mirror lags behind its raft table and cannot report a temporary failure, so only a program that
// cannot use proxymap(8) should read one. "postraft adopt --apply" arranges that, but a stored configuration may differ.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/postfix/stamp"
)

// MirrorAdvice returns a notice for each of the named tables, or of all, that some program reads in an unsuitable form.
func MirrorAdvice(site *model.Site, names []string) []string {
	var notices []string
	for _, inst := range site.Instances {
		relays := "the relay"
		if nodes := inst.Nodes(); len(nodes) > 0 {
			relays = strings.Join(nodes, ", ")
		}
		var reported []string
		for _, found := range slices.Concat(misplacedMirrors(inst), missingMirrors(inst)) {
			if slices.Contains(reported, found.table) || len(names) > 0 && !slices.Contains(names, found.table) {
				continue
			}
			reported = append(reported, found.table)
			notices = append(notices, fmt.Sprintf(`%s; on %s, run "postraft adopt --apply --repair --config-dir %s", or for a mirror `+
				"that was set up by hand, see MIRRORS in postraft-proxymap(8)", found.effect, relays, inst.Config.Dir()))
		}
	}
	return notices
}

// A mirrorFinding says what goes wrong because of the form in which a raft table is read.
type mirrorFinding struct {
	table  string
	effect string
}

// misplacedMirrors finds the mirrors that decide whether mail is accepted, those whose changes need a reload of Postfix, and those that
// have the unconditional lag filter.
func misplacedMirrors(inst *model.Instance) []mirrorFinding {
	var faults []mirrorFinding
	for _, name := range inst.TableNames() {
		for _, u := range inst.Uses[name] {
			if !inst.IsMirror(u.Table) {
				continue
			}
			decidesAcceptance := u.Role == catalog.Recipients || u.Role == catalog.Domains
			// mydestination cannot do without its mirror, and other lists may refer to it.
			isRequired := u.Service.OpensDirectly(u.Parameter) || maincf.Names(inst.Config.Value("mydestination"))[u.Table]
			switch {
			case decidesAcceptance && !isRequired:
				effect := fmt.Sprintf("%s has the mirror %s, so new recipients are rejected while it is out of date", u.Parameter, u.Table)
				faults = append(faults, mirrorFinding{table: name, effect: effect})
			case u.Parameter == "virtual_mailbox_maps" && lagfilter.HasUnconditional(u.Service.Value("virtual_delivery_status_filter")):
				effect := "virtual_delivery_status_filter keeps mail for a mistyped mailbox in the queue, although the mirror is current"
				faults = append(faults, mirrorFinding{table: name, effect: effect})
			case couldHaveStamp(u):
				effect := fmt.Sprintf("each change of %s in %s needs a reload of Postfix, which resets its rate limits", u.Table, u.Parameter)
				faults = append(faults, mirrorFinding{table: name, effect: effect})
			}
		}
	}
	return faults
}

// couldHaveStamp reports whether a use of a mirror lacks a stamp, in a place where one can be added.
func couldHaveStamp(u model.Use) bool {
	value := u.Service.Value(u.Parameter)
	isListMember := stamp.FitsIn(u.Parameter) && slices.Contains(dict.Words(value), u.Table)
	return isListMember && stamp.IsNeeded(u.Table) && stamp.IsMissingIn(u.Parameter, u.Service.Value, u.Table)
}

// missingMirrors finds the raft tables that a command would have to read through proxymap(8), to which its caller cannot connect.
func missingMirrors(inst *model.Instance) []mirrorFinding {
	var faults []mirrorFinding
	for _, parameter := range catalog.Parameters(func(entry catalog.Entry) bool { return commandOf(entry) != "" }) {
		for _, word := range maincf.TableWords(inst.Config.Value(parameter)) {
			name, isRaft := strings.CutPrefix(word.Text, dict.RaftType+":")
			if isRaft {
				command := commandOf(catalog.Named(parameter))
				effect := fmt.Sprintf("%s fails for ordinary users, because it cannot open proxy:%s in %s", command, word.Text, parameter)
				faults = append(faults, mirrorFinding{table: name, effect: effect})
			}
		}
	}
	return faults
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
