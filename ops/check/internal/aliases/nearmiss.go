package aliases

// An alias to bob@exmaple.com delivers without a fault, but to whoever owns that domain. This file finds such members in an audit. They
// are only remarks, because the domain may be a partner's. A change gets the same warning from its validation.

import (
	"fmt"
	"strings"
	"sync"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/postfix/nearmiss"
)

const (
	// maxComparedDomains limits the distinct domains of members that are compared with the hosted ones.
	maxComparedDomains = 10_000

	// maxNearMisses limits the remarks of one audit.
	maxNearMisses = 100
)

// newNearMissSearch returns a search among all hosted domains. It lists them only once a member has another domain than its alias.
func newNearMissSearch(p *pass.Pass) *nearmiss.Search {
	hosted := sync.OnceValue(func() (domains []string) {
		for _, recipient := range p.RecipientPerDomain() {
			domains = append(domains, mailaddr.Domain(recipient))
		}
		return domains
	})
	return &nearmiss.Search{
		Candidates: func(string) []string { return hosted() },
		IsMistake:  func(typed, _ string) bool { return !p.Hosts(typed) },
		MaxDomains: maxComparedDomains,
	}
}

// checkNearMisses adds a remark for each member of an entry whose domain is a near miss of a hosted one. It sees every alias of the
// site, so it only scans for "@" instead of parsing the list.
func (c *Checker) checkNearMisses(e model.Entry, members string) {
	if !c.IsAudit() {
		return
	}
	ownDomain := mailaddr.Domain(e.Key)
	for c.nearMissRemarks < maxNearMisses {
		head, tail, hasDomain := strings.Cut(members, "@")
		if !hasDomain {
			return
		}
		members = tail
		typed := strings.ToLower(leadingDomain(tail))
		if typed == ownDomain {
			continue
		}
		address := head[strings.LastIndexAny(head, " \t\r\n,;<>\"")+1:] + "@" + typed
		if suggestion := c.nearMisses.Suggest(address); suggestion != "" {
			c.remarkOnNearMiss(e, address, suggestion)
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

func (c *Checker) remarkOnNearMiss(e model.Entry, mistake, suggestion string) {
	// A token that is limited to some domains must not learn the names of the others.
	if !c.Site.CanSee(e.Table, suggestion) {
		return
	}
	c.nearMissRemarks++
	c.RemarkOn(e, api.Problem{
		Kind:       api.DomainNotHosted,
		Message:    fmt.Sprintf("mail for %.200s leaves the site for %.200s, whose domain looks mistyped", e.Key, mistake),
		Hint:       "did you mean " + suggestion + "?",
		Mistake:    mistake,
		Suggestion: suggestion,
	})
}
