package aliases

// An alias to bob@exmaple.com delivers without a fault, but to whoever owns that domain. This file finds such members in an audit. They
// are only remarks, because the domain may be a partner's. A change gets the same warning from its validation.

import (
	"fmt"
	"regexp"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/nearmiss"
)

const (
	// maxComparedDomains limits the distinct domains of members that are compared with the hosted ones.
	maxComparedDomains = 10_000

	// maxNearMisses limits the remarks of one audit.
	maxNearMisses = 100
)

// lastLocalPart matches the local part at the end of a text.
var lastLocalPart = regexp.MustCompile(`[^\s,;<>"]*$`)

// nearMisses is what an audit knows about the domains of members.
type nearMisses struct {
	hosted   []string
	meant    map[string]string // by domain: the hosted one that it resembles, or ""; nil until hosted is set
	reported int
}

// checkNearMisses adds a remark for each member of an entry whose domain is a near miss of a hosted one. It sees every alias of the
// site, so it only scans for "@" instead of parsing the list.
func (c *Checker) checkNearMisses(e model.Entry, members string) {
	if !c.IsAudit() {
		return
	}
	ownDomain := mailaddr.Domain(e.Key)
	for c.nearMisses.reported < maxNearMisses {
		head, tail, hasDomain := strings.Cut(members, "@")
		if !hasDomain {
			return
		}
		members = tail
		typed := strings.ToLower(leadingDomain(tail))
		if typed == ownDomain {
			continue
		}
		if hosted := c.meantBy(typed); hosted != "" {
			user := lastLocalPart.FindString(head)
			c.remarkOnNearMiss(e, user+"@"+typed, user+"@"+hosted)
		}
	}
}

// leadingDomain returns the start of a text, up to the first character that ends a member of a list.
func leadingDomain(text string) string {
	if end := strings.IndexAny(text, " \t,;>\"("); end >= 0 {
		return text[:end]
	}
	return text
}

// meantBy returns the hosted domain of which a foreign one is a near miss, or "".
func (c *Checker) meantBy(typed string) string {
	known := &c.nearMisses
	if known.meant == nil {
		known.meant = map[string]string{}
		for _, recipient := range c.RecipientPerDomain() {
			known.hosted = append(known.hosted, mailaddr.Domain(recipient))
		}
	}
	if hosted, isKnown := known.meant[typed]; isKnown || len(known.meant) == maxComparedDomains {
		return hosted
	}

	hosted := ""
	if similar := nearmiss.Among(typed, known.hosted); len(similar) > 0 && !c.Hosts(typed) {
		hosted = similar[0]
	}
	known.meant[typed] = hosted
	return hosted
}

func (c *Checker) remarkOnNearMiss(e model.Entry, mistake, suggestion string) {
	// A token that is limited to some domains must not learn the names of the others.
	if !c.Site.CanSee(e.Table, suggestion) {
		return
	}
	c.nearMisses.reported++
	c.RemarkOn(e, api.Problem{
		Kind:       api.DomainNotHosted,
		Message:    fmt.Sprintf("mail for %.200s leaves the site for %.200s, whose domain looks mistyped", e.Key, mistake),
		Hint:       "did you mean " + suggestion + "?",
		Mistake:    mistake,
		Suggestion: suggestion,
	})
}
