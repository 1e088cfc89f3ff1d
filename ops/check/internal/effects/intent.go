package effects

// A trace shows that an entry redirects or stops the mail of an address, but not whether the operator wants that. This file has the
// heuristics that tell an intended effect from an accident. A victim for which one of them holds is not reported.

import (
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
)

// isTargeted reports whether the blamed cause is evidently meant for the victim.
func (c *Checker) isTargeted(v victim) bool {
	localPart, domain := model.SplitAddress(v.Key)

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

// mayBeDesign is isTargeted for a cause that the tables already have. It is more lenient, because the baseline is then hypothetical:
// nothing shows that the mail has ever gone elsewhere.
func (c *Checker) mayBeDesign(v victim) bool {
	return c.isTargeted(v) || c.isSelectiveRule(v) || c.isUnusedAccount(v) || isGatewayRewrite(v)
}

// isSelectiveRule reports whether the blamed cause is a rule for recipients that does not catch the victim along with its whole domain.
func (c *Checker) isSelectiveRule(v victim) bool {
	if !v.blamed.IsRule() || !c.Uses[v.blamed.Table].ActsOnRecipients() {
		return false
	}
	table := c.After(v.blamed.Table)
	_, domain := model.SplitAddress(v.Key)
	matchesAnyUser := model.MatchingLine(table, model.SampleAddress(domain)) == v.blamed.Line
	matchesVictim := model.MatchingLine(table, v.Key) == v.blamed.Line
	return !matchesAnyUser || !matchesVictim
}

// isUnusedAccount reports whether the victim may never have been meant to receive mail, because no raft table lists it, as with root.
// That excuses neither a catch-all alias nor the default route "*".
func (c *Checker) isUnusedAccount(v victim) bool {
	isCatchAllAlias := !v.blamed.IsRule() && c.Uses[v.blamed.Table].HasRole(catalog.Aliases)
	return v.Table == "" && !isCatchAllAlias && v.blamed.Key != "*"
}

// isGatewayRewrite reports whether mail for a relay domain still reaches the same user in another domain. A gateway may rewrite
// ann@example.com to ann@backend.example.com in order to pass the message on.
func isGatewayRewrite(v victim) bool {
	if v.kind != api.MailDiverted || v.after.class != model.RelayDomains {
		return false
	}
	localPart, _ := model.SplitAddress(v.Key)
	for address := range v.after.transports {
		if strings.HasPrefix(address, localPart+"@") {
			return true
		}
	}
	return false
}
