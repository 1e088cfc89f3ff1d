package effects

// This file decides which entries and rules are causes, and notes them until they are judged together.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
)

// A Checker judges the causes of one pass.
type Checker struct {
	*pass.Pass

	// LostDomains has the domains for which the loss of mail has been reported.
	LostDomains map[string]bool

	causes        []cause          // those noted so far
	strangerLines map[string][]int // by table; see mayMatchEverybody
	exposed       exposure         // only in a review
}

// New returns a Checker for a pass.
func New(p *pass.Pass) *Checker {
	return &Checker{
		Pass:          p,
		LostDomains:   map[string]bool{},
		strangerLines: map[string][]int{},
		exposed:       exposure{causes: map[string][]cause{}},
	}
}

// A cause is an entry that may affect addresses which it does not name. Its key is empty if it stands for all rules of its table.
type cause struct {
	model.Entry
	domain string // that it concerns, with its subdomains; empty for all

	// senders are the ways in which mail has to be sent to show the effect of an access table. It is nil for other tables.
	senders []route.Mail
}

func (c *Checker) addCause(e model.Entry) {
	c.causes = append(c.causes, c.newCause(e))
}

func (c *Checker) newCause(e model.Entry) cause {
	added := cause{Entry: e}
	if e.Key != "*" && !e.IsRule() {
		added.domain = strings.TrimLeft(e.Key, "@.")
	}
	if c.Uses[e.Table].HasRestriction(model.RecipientAccess) {
		added.senders = []route.Mail{{}}
	}
	return added
}

// concernsDomain reports whether an entry with a fixed key may take or stop the mail of a whole domain. Moving a domain to another next
// hop is a request for all its addresses, and so is a restriction class.
func (c *Checker) concernsDomain(e model.Entry, uses model.Uses) bool {
	switch at := strings.IndexByte(e.Key, '@'); {
	case at >= 0:
		return at == 0 && uses.HasRole(catalog.Aliases, catalog.Canonical, catalog.Relocated)
	case uses.HasRole(catalog.Transport):
		return e.Key == "*" || c.RefusesMail(e.Value)
	default:
		return uses.HasRestriction(model.RecipientAccess) && model.IsRefusal(e.Value)
	}
}

// NoteWrittenCause records a written entry if it is a cause.
func (c *Checker) NoteWrittenCause(e model.Entry, uses model.Uses) {
	if c.concernsDomain(e, uses) || e.IsNewDomain(uses) {
		c.addCause(e)
	}
}

// NoteRemovedCause records a deleted entry if it is a cause.
func (c *Checker) NoteRemovedCause(e model.Entry, uses model.Uses) {
	isDomain := !strings.Contains(e.Key, "@") && strings.Contains(e.Key, ".")
	if isDomain && (uses.HasRole(catalog.Domains, catalog.Transport) || uses.HasRestriction(model.RecipientAccess)) {
		c.addCause(e)
	}
}

// NoteRuleCause records a new rule if it is a cause.
func (c *Checker) NoteRuleCause(e model.Entry, uses model.Uses) {
	switch {
	case uses.ActsOnRecipients() || uses.HasRole(catalog.Domains):
		c.addCause(e)
	case uses.HasRole(catalog.Access) && c.mayMatchEverybody(e):
		c.causes = append(c.causes, cause{Entry: e, senders: model.Strangers()})
	}
}

// NoteTableCause records that any rule of a pattern table may be a cause.
func (c *Checker) NoteTableCause(table string) {
	c.causes = append(c.causes, cause{Entry: model.Entry{Table: table}})
}

// NoteStandingCause records an entry that an audit has met, if it is a cause. AuditStanding finds the rules itself.
func (c *Checker) NoteStandingCause(e model.Entry, uses model.Uses) {
	if !e.IsRule() && c.concernsDomain(e, uses) {
		c.addCause(e)
	}
}

// ReviewCauses reports what the noted causes do to existing addresses. changed names the tables of the change.
func (c *Checker) ReviewCauses(changed []string) {
	c.checkEffects(comparison{causes: c.causes, baseline: c.Before, changed: changed})
}

// mayMatchEverybody reports whether a rule for clients or senders is worth tracing. A ban must not take the time to compile its table.
func (c *Checker) mayMatchEverybody(e model.Entry) bool {
	table := c.After(e.Table)
	if table.Type == dict.TypeCIDR {
		return strings.HasSuffix(e.Key, "/0") || strings.HasPrefix(e.Key, "!")
	}
	if c.strangerLines[e.Table] == nil {
		stranger := model.Strangers()[0]
		c.strangerLines[e.Table] = []int{model.MatchingLine(table, stranger.From), model.MatchingLine(table, stranger.Helo)}
	}
	return slices.Contains(c.strangerLines[e.Table], e.Line)
}
