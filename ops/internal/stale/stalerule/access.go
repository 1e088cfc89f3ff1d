package stalerule

import (
	"slices"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route/restriction"
)

// This file finds the raft tables that may list valid recipients in check_recipient_access; see stale.AccessList.

const recipientAccess = "check_recipient_access"

// addAccessLists adds each table whose misses for an address concern nothing but that restriction.
func (p *planner) addAccessLists() {
	delimiters, isUniform := p.commonValue("recipient_delimiter")
	if !isUniform {
		return
	}
	for _, use := range p.uses {
		raftTable := p.RaftTable(use.Table)
		if use.Restriction != recipientAccess || raftTable == "" {
			continue
		}
		rejectsOthers, isSafe := p.inspectAccessList(use.Table)
		name := dict.TrimProxy(use.Table)
		switch {
		case !isSafe:
		case !p.isPattern(use.Table):
			if p.plan.Rule.AccessLists == nil {
				p.plan.Rule.AccessLists = map[string]stale.AccessList{}
			}
			p.plan.Rule.AccessLists[name] = stale.AccessList{RaftTable: raftTable, RejectsOthers: rejectsOthers}
			p.plan.Rule.Delimiters = delimiters
		case rejectsOthers:
			p.plan.Rule.Deciders[name] = stale.Decider{DependsOn: []string{raftTable}, WholeAddress: true}
		}
	}
}

// inspectAccessList reports whether "reject" follows each use of an access table. isSafe is false if RETRY could defer valid mail: in
// another use that looks up addresses, in a compound table, or under warn_if_reject.
func (p *planner) inspectAccessList(table string) (rejectsOthers, isSafe bool) {
	for _, use := range p.uses {
		if use.Table == table && use.Restriction != recipientAccess && !hasNoAddressKeys(use) {
			return false, false
		}
	}

	rejectsOthers = true
	for _, service := range p.services("smtpd") {
		for _, list := range restrictionListsOf(service) {
			for i, r := range list {
				if r.Name != recipientAccess || !slices.Contains(p.RaftTablesIn(r.Argument), p.RaftTable(table)) {
					continue
				}
				if r.WarnOnly || r.Argument != table {
					return false, false
				}
				rejectsOthers = rejectsOthers && startsWithReject(list[i+1:])
				isSafe = true
			}
		}
	}
	return rejectsOthers, isSafe
}

func startsWithReject(list []restriction.Restriction) bool {
	return len(list) > 0 && list[0].Name == "reject" && !list[0].WarnOnly
}

func hasNoAddressKeys(use catalog.Use) bool {
	keys := catalog.Of(use).Keys
	return keys == catalog.DomainKeys || keys == catalog.HostKeys
}

// commonValue returns the value that all services have for a parameter, and whether there is one.
func (p *planner) commonValue(parameter string) (value string, isUniform bool) {
	value = p.Config.Value(parameter)
	for _, service := range p.Config.Services() {
		if service.Value(parameter) != value {
			return "", false
		}
	}
	return value, true
}
