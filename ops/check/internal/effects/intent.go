package effects

// A trace shows that an entry redirects or stops the mail of an address, but not whether the operator wants that. This file has the
// heuristics that tell an intended effect from an accident.
//
// The affected address is the victim. The entry that affects it is the blamed cause, which is a rule if it is a line of a pattern table.
// For example, with the victim postmaster@example.com:
//
//	/^postmaster@/    names the victim, so the effect is intended, and is not reported
//	/@example\.com$/  catches it along with every other user, which may be an accident

import (
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// isTargeted reports whether the blamed cause is evidently meant for the victim.
func (c *Checker) isTargeted(v victim) bool {
	localPart, domain := mailaddr.Split(v.Key)

	// Sites commonly rewrite the accounts of the host itself, such as root@mail.example.com, with one rule or canonical mapping.
	if c.IsHostName(domain) && (v.blamed.IsRule() || c.Uses[v.blamed.Table].IsOnlyCanonical()) {
		return true
	}
	return v.blamed.IsRule() && namesLocalPart(v.blamed.Key, localPart)
}

// namesLocalPart reports whether a regular expression spells out a local part, as /^(abuse|postmaster)@/ does for postmaster.
func namesLocalPart(pattern, localPart string) bool {
	unescaped := strings.ToLower(strings.ReplaceAll(pattern, `\`, ""))
	beforeAt, _, hasAt := strings.Cut(unescaped, "@")
	names := strings.FieldsFunc(beforeAt, func(r rune) bool { return strings.ContainsRune("/^(|)", r) })
	return hasAt && slices.Contains(names, localPart)
}

// mayBeDesign reports whether an existing entry, as opposed to a proposed change, may affect the victim on purpose. It is more lenient
// than isTargeted, because nothing shows that the victim's mail has ever gone elsewhere.
func (c *Checker) mayBeDesign(v victim) bool {
	return c.isTargeted(v) || c.isSelectiveRule(v) || c.isUnusedAccount(v) || isGatewayRewrite(v)
}

// isSelectiveRule reports whether the blamed cause is a rule for recipients that picks out certain addresses. A rule is not selective if
// it matches both the victim and an arbitrary user of the same domain.
func (c *Checker) isSelectiveRule(v victim) bool {
	if !v.blamed.IsRule() || !c.Uses[v.blamed.Table].ActsOnRecipients() {
		return false
	}
	table := c.After(v.blamed.Table)
	matchesAnyUser := model.MatchingLine(table, model.SampleAddress(mailaddr.Domain(v.Key))) == v.blamed.Line
	matchesVictim := model.MatchingLine(table, v.Key) == v.blamed.Line
	catchesWholeDomain := matchesAnyUser && matchesVictim
	return !catchesWholeDomain
}

// isUnusedAccount reports whether the victim may never have been meant to receive mail, because no raft table lists it, as with root.
// That excuses neither a catch-all alias nor the default route "*".
func (c *Checker) isUnusedAccount(v victim) bool {
	isCatchAllAlias := !v.blamed.IsRule() && c.Uses[v.blamed.Table].HasRole(catalog.Aliases)
	isDefaultRoute := v.blamed.Key == "*"
	isInRaftTable := v.Table != ""
	return !isInRaftTable && !isCatchAllAlias && !isDefaultRoute
}

// isGatewayRewrite reports whether mail for a relay domain still reaches the same user in another domain. A gateway may rewrite
// ann@example.com to ann@backend.example.com in order to pass the message on.
func isGatewayRewrite(v victim) bool {
	if v.kind != api.MailDiverted || v.after.class != model.RelayDomains {
		return false
	}
	localPart := mailaddr.LocalPart(v.Key)
	for address := range v.after.transports {
		if strings.HasPrefix(address, localPart+"@") {
			return true
		}
	}
	return false
}
