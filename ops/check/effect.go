package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/catalog"
	"postraft/ops/route"
)

// This file judges the entries that concern a whole domain, or all of them, by what they do to the addresses that exist.

const recipientAccess = "check_recipient_access"

// A cause is an entry that may affect addresses which it does not name. Its key is empty if it stands for all rules of its table.
type cause struct {
	entry
	domain string // that it concerns, with its subdomains; empty for all

	// senders are the ways in which mail has to be sent to show the effect of an access table. It is nil for other tables.
	senders []route.Mail
}

// strangers returns ways to send mail that have nothing in common, so that only a rule against everybody stops them all.
func strangers() []route.Mail {
	return []route.Mail{
		{Client: "mail.first.test[23.45.67.89]", Helo: "mail.first.test", From: "ann@first.test"},
		{Client: "out.second.example[98.76.54.32]", Helo: "out.second.example", From: "jo.ng@second.example"},
		{Client: "mx.third.invalid[145.23.4.56]", Helo: "mx.third.invalid", From: "news-7@third.invalid"},
	}
}

func (c *checker) addCause(e entry) {
	added := cause{entry: e}
	if e.key != "*" && !e.isRule() {
		added.domain = strings.TrimLeft(e.key, "@.")
	}
	if hasRestriction(c.uses[e.table], recipientAccess) {
		added.senders = []route.Mail{{}}
	}
	c.causes = append(c.causes, added)
}

// noteWrittenCause records a written entry if it is a cause. Moving a domain to another next hop is a request for all its addresses.
func (c *checker) noteWrittenCause(e entry, uses []use) {
	switch at := strings.IndexByte(e.key, '@'); {
	case at > 0:
	case at == 0 && hasRole(uses, catalog.Aliases, catalog.Canonical, catalog.Relocated),
		at < 0 && hasRole(uses, catalog.Transport) && (e.key == "*" || c.refusesMail(e.value)),
		at < 0 && hasRestriction(uses, recipientAccess),
		isNewDomain(e, uses):
		c.addCause(e)
	}
}

// noteRemovedCause records a deleted entry if it is a cause.
func (c *checker) noteRemovedCause(e entry, uses []use) {
	isDomain := !strings.Contains(e.key, "@") && strings.Contains(e.key, ".")
	if isDomain && (hasRole(uses, catalog.Domains, catalog.Transport) || hasRestriction(uses, recipientAccess)) {
		c.addCause(e)
	}
}

// noteExistingCause records the entries of an audit that are known to take the mail of others by accident. Other blocks of a domain are
// deliberate more often than not.
func (c *checker) noteExistingCause(e entry, uses []use) {
	if !e.isRule() && (e.key == "*" && hasRole(uses, catalog.Transport) || strings.HasPrefix(e.key, "@") && hasRole(uses, catalog.Aliases)) {
		c.addCause(e)
	}
}

// noteRuleCause records a new rule if it is a cause.
func (c *checker) noteRuleCause(e entry, uses []use) {
	switch {
	case hasRole(uses, catalog.Aliases, catalog.Canonical, catalog.Domains, catalog.Relocated, catalog.Transport), hasRestriction(uses, recipientAccess):
		c.addCause(e)
	case hasRole(uses, catalog.Access) && c.mayMatchEverybody(e):
		c.causes = append(c.causes, cause{entry: e, senders: strangers()})
	}
}

// mayMatchEverybody reports whether a rule for clients or senders is worth tracing. A ban must not take the time to compile its table.
func (c *checker) mayMatchEverybody(e entry) bool {
	table := c.after(e.table)
	if table.Type == dict.TypeCIDR {
		return strings.HasSuffix(e.key, "/0") || strings.HasPrefix(e.key, "!")
	}
	stranger := strangers()[0]
	return matchesAt(table, stranger.From, e.line) || matchesAt(table, stranger.Helo, e.line)
}

// matchesAt reports whether the rule in a line of a pattern table is the first that matches a key.
func matchesAt(table *fsm.Table, key string, line int) bool {
	match, err := table.Match([]byte(key), 0)
	return err == nil && match.Found && match.Line == line
}

// refusesMail reports whether a value of transport(5) ends the mail.
func (i *instance) refusesMail(value string) bool {
	transport, _, _ := strings.Cut(value, ":")
	service := i.config.Transport(transport)
	return service != nil && (service.Command() == "error" || service.Command() == "discard")
}

// withoutCauses returns the tables as they would be without the causes of an audit.
func (c *checker) withoutCauses() Tables {
	editors := map[string]*fsm.ItemEditor{}
	for _, cause := range c.causes {
		if editors[cause.table] == nil {
			editors[cause.table] = c.after(cause.table).EditItems()
		}
		editors[cause.table].Set([]byte(cause.key), dict.Item{})
	}
	replaced := map[string]*fsm.Table{}
	for name, editor := range editors {
		replaced[name] = editor.Table()
	}
	return c.after.with(replaced)
}

// A harm is what has got worse for one address.
type harm struct {
	kind api.ProblemKind
	what string // completes "mail for ADDRESS"
}

// A harmed is an address with its harm.
type harmed struct {
	harm
	sample
}

// checkEffects reports what the causes do to existing addresses. An address whose own entry differs in one of the changed tables gets
// what was asked for.
func (c *checker) checkEffects(before Tables, changed []string) {
	if len(c.causes) == 0 {
		return
	}
	var groups []*sampleGroup
	var results map[*sampleGroup][]harmed
	var unknown map[*sampleGroup]string
	c.Batch(func() { groups = c.hostedCauses(before) })
	c.collectSamples(groups, before, changed)
	c.Batch(func() {
		results = map[*sampleGroup][]harmed{}
		unknown = map[*sampleGroup]string{}
		for _, group := range groups {
			results[group], unknown[group] = c.traceSamples(group, before)
		}
	})

	for _, group := range groups {
		traced := group.samples()
		if c.ctx.Err() != nil {
			c.found.report.Unchecked += len(traced)
			continue
		}
		c.found.report.Sampled += group.total - len(traced)
		if why := cmp.Or(group.unlisted, unknown[group]); why != "" && len(results[group]) == 0 {
			c.noteUndecided(group.causes[0].entry, why)
		}
		for _, kind := range []api.ProblemKind{api.MailLost, api.MailDiverted} {
			victims := slices.DeleteFunc(slices.Clone(results[group]), func(h harmed) bool { return h.kind != kind })
			if len(victims) > 0 {
				c.reportHarm(group, victims)
			}
		}
		for _, s := range traced[:min(len(traced), 2)] {
			c.found.noteAddress(&c.found.changed, s.entry, s.key)
		}
	}
}

// traceSamples returns the harmed addresses of a group, and why the mail of some could not be followed.
func (c *checker) traceSamples(group *sampleGroup, before Tables) (victims []harmed, unknown string) {
	senders := group.senders()
	for _, s := range group.samples() {
		if c.ctx.Err() != nil {
			break
		}
		was := c.fateOf(s.key, before, senders)
		is := c.fateOf(s.key, c.after, senders)
		if why := cmp.Or(was.unknown, is.unknown); why != "" {
			unknown = why
			continue
		}
		// An audit cannot know whether the next hop of a relay domain is the intended one.
		isDoubtful := c.before == nil && is.class == relayDomains && is.failures <= was.failures
		if found := c.harmBetween(was, is, s.key); found.kind != "" && !isDoubtful && !c.accepts(s.entry, found.kind) {
			victims = append(victims, harmed{harm: found, sample: s})
		}
	}
	return victims, unknown
}

// reportHarm reports the addresses that one cause harms in one way.
func (c *checker) reportHarm(group *sampleGroup, victims []harmed) {
	first := victims[0]
	blamed := c.blame(group, first.key)
	var examples []string
	for _, victim := range victims {
		if _, domain := splitAddress(victim.key); victim.kind == api.MailLost && !c.accepts(blamed.entry, api.MailLost) {
			c.lostDomains[domain] = true
		}
		if len(examples) < maxExamples && c.found.site.canSee(victim.table, victim.key) {
			examples = append(examples, victim.key)
			c.found.noteAddress(&c.found.troubled, victim.entry, victim.key)
		}
	}

	var message string
	switch {
	case len(examples) == 0 || examples[0] != first.key:
		message = fmt.Sprintf("mail for %d existing addresses no longer reaches them", len(victims))
	case len(victims) == 1:
		message = "mail for " + shorten(first.key) + " " + first.what
	case len(victims) == 2 && len(examples) == 2:
		message = fmt.Sprintf("mail for %s %s, and %s is affected too", shorten(first.key), first.what, shorten(examples[1]))
	default:
		message = fmt.Sprintf("mail for %s %s, and %d more addresses are affected, such as %s",
			shorten(first.key), first.what, len(victims)-1, listOf(examples[min(1, len(examples)-1):]))
	}
	if traced := len(group.samples()); traced < group.total {
		message += fmt.Sprintf(" (of a sample of %d among %d)", traced, group.total)
	}
	if blamed.key != "" {
		message = "because of " + shorten(blamed.key) + ", " + message
	}
	problem := api.Problem{Kind: first.kind, Message: message, Hint: c.hintForHarm(blamed)}
	c.reportCaused(blamed.entry, withExamples(problem, len(victims), examples), "")
}

// blame returns the cause in a group that best explains the harm to an address: the rule that matches it, or else the first entry.
func (c *checker) blame(group *sampleGroup, address string) cause {
	position := slices.IndexFunc(group.causes, func(cause cause) bool {
		return cause.isRule() && matchesAt(c.after(cause.table), address, cause.line)
	})
	return group.causes[max(position, 0)]
}

func (c *checker) hintForHarm(blamed cause) string {
	uses := c.uses[blamed.table]
	switch {
	case strings.HasPrefix(blamed.key, "@") && hasRole(uses, catalog.Aliases):
		return "give each mailbox an alias to itself, which takes precedence"
	case blamed.key == "*":
		return `give each hosted domain its own entry, such as "example.com :"`
	case blamed.isRule() || blamed.key == "":
		return "make the rules more specific"
	default:
		return "remove those addresses first, or in the same change"
	}
}

// A fate is what becomes of the mail for an address in one version of the tables.
type fate struct {
	class    string            // of its domain; empty if that is not hosted
	refusal  string            // why the SMTP server does not take it; empty if it does
	arrives  map[string]string // the transports of the copies that arrive, by address in lower case
	failures int               // copies that do not
	reason   string            // for the first of those
	unknown  string            // why the mail could not be followed; empty if it could

	// leavesByDefault is true if a transport entry for all domains hands the mail to another SMTP server.
	leavesByDefault bool
}

// fateOf traces the mail for an address. With senders, it also asks whether the SMTP server takes it from any of them.
func (c *checker) fateOf(address string, tables Tables, senders []route.Mail) fate {
	result := fate{arrives: map[string]string{}}
	tracer := c.TracerAt(tables)
	tracer.Hidden = nil
	tracer.Foreign = nil
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		if answer.Found && strings.Contains(c.config.Value("transport_maps"), query.Table) && c.sendsBySMTP(answer.Value) {
			foreign, _ := lookup(route.Query{Table: query.Table, Key: sampleAddress("*")})
			result.leavesByDefault = result.leavesByDefault || query.Key == "*" || foreign.Found && foreign.Value == answer.Value
		}
		return answer, err
	}

	_, domain := splitAddress(address)
	class, isKnown := tracer.Classify(domain)
	if !isKnown {
		result.unknown = "the address class of " + domain + " is not known"
	}
	result.class = class.Class
	for _, dest := range tracer.Destinations(address) {
		switch {
		case dest.Status == route.StatusUnknown:
			result.unknown = dest.Reason
		case dest.Status == route.StatusDelivered && c.faultKind(dest) == "" && !isRefused(dest):
			result.arrives[strings.ToLower(dest.Address)] = dest.Transport
		default:
			result.failures++
			result.reason = cmp.Or(result.reason, dest.Reason)
		}
	}

	for _, mail := range senders {
		mail.To = address
		traced, err := tracer.TraceTables(mail)
		isDiscarded := len(traced.Destinations) > 0 && traced.Destinations[0].Cause == route.CauseDiscarded
		if err != nil || traced.Result != route.Rejected && traced.Result != route.Deferred && !isDiscarded {
			result.refusal = ""
			break
		}
		result.refusal = cmp.Or(traced.Reply, "it is discarded")
	}
	if c.found.site.sees != nil {
		// A reason can quote an entry that the caller may not see.
		result.reason = "an operator can see why"
	}
	return result
}

func (i *instance) sendsBySMTP(value string) bool {
	transport, _, _ := strings.Cut(value, ":")
	service := i.config.Transport(transport)
	return service != nil && service.Command() == "smtp"
}

// isSameRoute reports whether two values of the form transport:nexthop send mail to the same server.
func (i *instance) isSameRoute(a, b string) bool {
	_, nexthopA, _ := strings.Cut(a, ":")
	_, nexthopB, _ := strings.Cut(b, ":")
	return nexthopA == nexthopB && i.sendsBySMTP(a) == i.sendsBySMTP(b)
}

// harmBetween compares the fate of an address before and after a change. The kind of the result is empty unless it has got worse.
func (c *checker) harmBetween(before, after fate, address string) harm {
	ownBefore, hadMailbox := before.arrives[address]
	own, hasMailbox := after.arrives[address]
	switch {
	case before.class == "" || before.refusal != "" || len(before.arrives) == 0:
		return harm{}
	case after.class == "":
		return harm{kind: api.MailLost, what: "is rejected, as its domain is no longer hosted"}
	case after.refusal != "":
		return harm{kind: api.MailLost, what: "is refused from every sender (" + shorten(after.refusal) + ")"}
	case after.failures > before.failures:
		return harm{kind: api.MailLost, what: "does not arrive (" + after.reason + ")"}
	case hadMailbox && !hasMailbox:
		others := slices.Sorted(maps.Keys(after.arrives))
		return harm{kind: api.MailDiverted, what: "goes to " + listOf(others[:min(len(others), maxExamples)]) + " instead of its own mailbox"}
	case hadMailbox && !c.isSameRoute(own, ownBefore) && after.leavesByDefault && !before.leavesByDefault:
		return harm{kind: api.MailDiverted, what: "goes to " + shorten(own) + " instead of " + shorten(ownBefore)}
	default:
		return harm{}
	}
}
