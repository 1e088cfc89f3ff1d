package effects

// These are typical causes:
//
//	@example.com  office@example.com    in virtual_alias_maps, takes the mail of every mailbox in the domain
//	*             smtp:[gateway]        in transport_maps, sends the mail of the hosted domains away too
//	example.com   REJECT                in check_recipient_access, refuses every address in the domain
//
// The caller shows each entry to one of the Note methods in this file, which keep the causes among them. ReviewCauses or AuditStanding
// then tries all causes together on the addresses that exist.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

// A Checker judges the causes of one pass.
type Checker struct {
	*pass.Pass

	// LostDomains has the domains for which the loss of mail has been reported.
	LostDomains map[string]bool

	causes     []cause  // those noted so far
	causeBytes int      // the memory that they take
	exposed    exposure // what a change brings within the reach of existing causes

	// linesMatchingStranger caches, by table, the lines of the rules that match an arbitrary sender and an arbitrary HELO name.
	linesMatchingStranger map[string][]int
}

// New returns a Checker for a pass.
func New(p *pass.Pass) *Checker {
	return &Checker{
		Pass:                  p,
		LostDomains:           map[string]bool{},
		linesMatchingStranger: map[string][]int{},
		exposed:               exposure{causes: map[string][]cause{}},
	}
}

// allDomains is the domain of a cause that is not limited to one, such as a rule or the transport entry "*".
const allDomains = ""

// A cause is an entry that may affect addresses which it does not name. Its key is empty if it stands for all rules of its table.
type cause struct {
	model.Entry
	domain string // the domain that it affects along with its subdomains, or allDomains

	// senders are the SMTP clients and senders from which mail must be traced, because an access table acts only in an SMTP session.
	// It is nil for other tables.
	senders []route.Mail
}

const (
	// maxCauseBytes limits the memory for causes. It suffices for the catch-alls of about 100,000 domains.
	maxCauseBytes = 16 << 20

	// causeOverhead is what a cause takes besides its key and its value.
	causeOverhead = 128
)

// addCause notes a cause. If there are too many, it counts the entry as unchecked instead.
func (c *Checker) addCause(e model.Entry) {
	if c.causeBytes >= maxCauseBytes {
		c.Found.Report.Unchecked++
		return
	}
	c.causeBytes += causeOverhead + len(e.Key) + len(e.Value)
	c.causes = append(c.causes, c.newCause(e))
}

// newCause returns the cause for an entry or a rule that is looked up by recipient.
func (c *Checker) newCause(e model.Entry) cause {
	added := cause{Entry: e, domain: allDomains}
	if e.Key != "*" && !e.IsRule() {
		added.domain = strings.TrimLeft(e.Key, "@.")
	}
	if c.Uses[e.Table].IsRecipientAccess() {
		var defaultSender route.Mail // The result depends only on the recipient, so any sender will do.
		added.senders = []route.Mail{defaultSender}
	}
	return added
}

// concernsDomain reports whether an entry with a fixed key may divert or stop the mail of a whole domain by accident.
//
// "example.com smtp:[backend]" in a transport table does not count, and neither does an access entry that selects a restriction class.
// Whoever writes those means them to apply to every address in the domain.
func (c *Checker) concernsDomain(e model.Entry, uses model.Uses) bool {
	switch {
	case strings.HasPrefix(e.Key, "@"):
		return uses.HasRole(catalog.Aliases, catalog.Canonical, catalog.Relocated)
	case strings.Contains(e.Key, "@"):
		return false // The key is a single address.
	case uses.HasRole(catalog.Transport):
		return e.Key == "*" || c.RefusesMail(e.Value)
	default:
		return uses.IsRecipientAccess() && model.IsRefusal(e.Value)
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
	if isDomain && (uses.HasRole(catalog.Domains, catalog.Transport) || uses.IsRecipientAccess()) {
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

// ReviewCauses reports what the noted causes do to existing addresses. changedTables names all tables that the change writes to.
func (c *Checker) ReviewCauses(changedTables []string) {
	groups := c.sampleGroups(c.causes, c.Before, changedTables)
	c.compare(groups, comparison{baseline: c.Before, isIntended: c.isTargeted})
}

// mayMatchEverybody reports whether an access rule for clients or senders may match all of them, like /./ or 0.0.0.0/0.
func (c *Checker) mayMatchEverybody(e model.Entry) bool {
	table := c.After(e.Table)
	if table.Type == dict.TypeCIDR {
		// Networks are blocked one at a time and often. A lookup would compile the whole table for each, so the text has to suffice.
		return strings.HasSuffix(e.Key, "/0") || strings.HasPrefix(e.Key, "!")
	}
	if c.linesMatchingStranger[e.Table] == nil {
		stranger := model.Strangers()[0]
		c.linesMatchingStranger[e.Table] = []int{model.MatchingLine(table, stranger.From), model.MatchingLine(table, stranger.Helo)}
	}
	return slices.Contains(c.linesMatchingStranger[e.Table], e.Line)
}
