package stalerule

import (
	"slices"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/restriction"
)

// This file finds the raft tables that may list valid recipients in check_recipient_access. For example:
//
//	smtpd_recipient_restrictions = check_recipient_access proxy:raft:recipients, reject
//
// While that table is stale, it may lack a new address, which "reject" would then refuse permanently. The plan therefore gets a rule
// that answers such a miss with RETRY, provided that this cannot defer valid mail in some other use of the table.

const recipientAccess = "check_recipient_access"

// addAccessLists adds a rule for each raft table in check_recipient_access that can safely answer RETRY.
func (p *planner) addAccessLists() {
	// The rule removes address extensions, and cannot tell which service is asking.
	if p.servicesDifferInDelimiter() {
		return
	}
	for _, use := range p.uses {
		raftTable := p.RaftTable(use.Table)
		if use.Restriction != recipientAccess || raftTable == "" || p.hasOtherAddressUse(use.Table) {
			continue
		}
		checks := p.accessChecksOf(raftTable)
		isUnsafe := func(check accessCheck) bool { return !check.toleratesRetry(use.Table) }
		if len(checks) == 0 || slices.ContainsFunc(checks, isUnsafe) {
			continue
		}
		rejectsOthers := allPrecedeReject(checks)
		name := dict.TrimProxy(use.Table)

		// Postfix gives a pattern table only the whole address, so its first miss is final, as that of a Decider is.
		if p.isPattern(use.Table) {
			if rejectsOthers {
				p.plan.Rule.Deciders[name] = stale.Decider{DependsOn: []string{raftTable}, WholeAddress: true}
			}
			continue
		}

		// In other tables it also tries the domain and user@, which an AccessList takes into account.
		if p.plan.Rule.AccessLists == nil {
			p.plan.Rule.AccessLists = map[string]stale.AccessList{}
		}
		p.plan.Rule.AccessLists[name] = stale.AccessList{RaftTable: raftTable, RejectsOthers: rejectsOthers}
	}
}

// hasOtherAddressUse reports whether Postfix also looks up addresses in a table outside check_recipient_access. A request does not say
// which use it is for, so RETRY would hit that use too.
func (p *planner) hasOtherAddressUse(table string) bool {
	return slices.ContainsFunc(p.uses, func(use catalog.Use) bool {
		return use.Table == table && use.Restriction != recipientAccess && !hasNoAddressKeys(use)
	})
}

// An accessCheck is one occurrence of check_recipient_access in a restriction list.
type accessCheck struct {
	restriction.Restriction
	precedesReject bool // the next restriction is an unconditional "reject"
}

// toleratesRetry reports whether a check is enforced, and has the table itself as its argument. Under warn_if_reject, or inside a
// compound table such as unionmap, a miss does not mean that the recipient is invalid.
func (c accessCheck) toleratesRetry(table string) bool {
	return !c.WarnOnly && c.Argument == table
}

// accessChecksOf returns the checks that search a raft table, in all smtpd(8) services.
func (p *planner) accessChecksOf(raftTable string) []accessCheck {
	var checks []accessCheck
	for _, service := range p.services("smtpd") {
		for _, list := range restrictionListsOf(service) {
			for i, r := range list {
				if r.Name == recipientAccess && slices.Contains(p.RaftTablesIn(r.Argument), raftTable) {
					checks = append(checks, accessCheck{Restriction: r, precedesReject: startsWithReject(list[i+1:])})
				}
			}
		}
	}
	return checks
}

func allPrecedeReject(checks []accessCheck) bool {
	return !slices.ContainsFunc(checks, func(check accessCheck) bool { return !check.precedesReject })
}

func startsWithReject(list []restriction.Restriction) bool {
	return len(list) > 0 && list[0].Name == "reject" && !list[0].WarnOnly
}

func hasNoAddressKeys(use catalog.Use) bool {
	keys := catalog.Of(use).Keys
	return keys == catalog.DomainKeys || keys == catalog.HostKeys
}

// servicesDifferInDelimiter reports whether some service in master.cf has another recipient_delimiter than main.cf.
func (p *planner) servicesDifferInDelimiter() bool {
	inMainCF := p.Config.Value("recipient_delimiter")
	for _, service := range p.Config.Services() {
		if service.Value("recipient_delimiter") != inMainCF {
			return true
		}
	}
	return false
}
