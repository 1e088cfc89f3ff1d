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
	"postraft/ops/internal/postfix/catalog"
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
	c.causes = append(c.causes, c.newCause(e))
}

func (c *checker) newCause(e entry) cause {
	added := cause{entry: e}
	if e.key != "*" && !e.isRule() {
		added.domain = strings.TrimLeft(e.key, "@.")
	}
	if hasRestriction(c.uses[e.table], recipientAccess) {
		added.senders = []route.Mail{{}}
	}
	return added
}

// concernsDomain reports whether an entry with a fixed key may take or stop the mail of a whole domain. Moving a domain to another next
// hop is a request for all its addresses, and so is a restriction class.
func (c *checker) concernsDomain(e entry, uses []use) bool {
	switch at := strings.IndexByte(e.key, '@'); {
	case at >= 0:
		return at == 0 && hasRole(uses, catalog.Aliases, catalog.Canonical, catalog.Relocated)
	case hasRole(uses, catalog.Transport):
		return e.key == "*" || c.refusesMail(e.value)
	default:
		return hasRestriction(uses, recipientAccess) && isRefusal(e.value)
	}
}

// noteWrittenCause records a written entry if it is a cause.
func (c *checker) noteWrittenCause(e entry, uses []use) {
	if c.concernsDomain(e, uses) || isNewDomain(e, uses) {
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

// noteRuleCause records a new rule if it is a cause.
func (c *checker) noteRuleCause(e entry, uses []use) {
	switch {
	case actsOnRecipients(uses) || hasRole(uses, catalog.Domains):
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
	if c.strangerLines[e.table] == nil {
		stranger := strangers()[0]
		c.strangerLines[e.table] = []int{matchingLine(table, stranger.From), matchingLine(table, stranger.Helo)}
	}
	return slices.Contains(c.strangerLines[e.table], e.line)
}

// matchingLine returns the line of the first rule in a pattern table that matches a key, or 0.
func matchingLine(table *fsm.Table, key string) int {
	match, err := table.Match([]byte(key), 0)
	if err != nil || !match.Found {
		return 0
	}
	return match.Line
}

// refusesMail reports whether a value of transport(5) ends the mail.
func (i *instance) refusesMail(value string) bool {
	transport, _, _ := strings.Cut(value, ":")
	service := i.config.Transport(transport)
	return service != nil && transport != retryTransport && (service.Command() == "error" || service.Command() == "discard")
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

// A comparison says how some causes are judged.
type comparison struct {
	causes   []cause
	baseline Tables // without the causes

	// changed has the tables of a change. An address whose own entry differs in one of them gets what was asked for.
	changed []string

	isStanding bool     // the baseline is made up; see standing.go
	addresses  []sample // to trace; nil for a sample of all that the causes concern
}

// checkEffects reports what some causes do to existing addresses.
func (c *checker) checkEffects(compared comparison) {
	if len(compared.causes) == 0 {
		return
	}
	var groups []*sampleGroup
	var results map[*sampleGroup][]harmed
	var unknown map[*sampleGroup]string
	if count := len(compared.addresses); count > 0 {
		groups = []*sampleGroup{{causes: compared.causes, bare: compared.addresses, room: count, total: count}}
	} else {
		c.Batch(func() { groups = c.hostedCauses(compared.causes, compared.baseline) })
		c.collectSamples(groups, compared.baseline, compared.changed)
	}
	c.Batch(func() {
		results = map[*sampleGroup][]harmed{}
		unknown = map[*sampleGroup]string{}
		for _, group := range groups {
			results[group], unknown[group] = c.traceSamples(group, compared)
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
func (c *checker) traceSamples(group *sampleGroup, compared comparison) (victims []harmed, unknown string) {
	senders := group.senders()
	for _, s := range group.samples() {
		if c.ctx.Err() != nil {
			break
		}
		was := c.fateOf(s.key, compared.baseline, senders)
		is := c.fateOf(s.key, c.after, senders)
		if why := cmp.Or(was.unknown, is.unknown); why != "" {
			unknown = why
			continue
		}
		found := c.harmBetween(was, is, s.key)
		if found.kind == "" || c.accepts(s.entry, found.kind) {
			continue
		}
		victim := harmed{harm: found, sample: s}
		blamed := c.blame(group, s.key)
		if !c.isAskedForBy(blamed, victim) && !(compared.isStanding && c.mayBeDesign(blamed, victim, is)) {
			victims = append(victims, victim)
		}
	}
	return victims, unknown
}

// isAskedForBy reports whether a cause is evidently meant for an address: a rule such as /^postmaster@/ that spells out its local part,
// or the rewriting of the host's own accounts.
func (c *checker) isAskedForBy(blamed cause, victim harmed) bool {
	localPart, domain := splitAddress(victim.key)
	if c.isHostName(domain) && (blamed.isRule() || isOnlyCanonical(c.uses[blamed.table])) {
		return true
	}
	beforeAt, _, hasAt := strings.Cut(strings.ToLower(strings.ReplaceAll(blamed.key, `\`, "")), "@")
	names := strings.FieldsFunc(beforeAt, func(r rune) bool { return strings.ContainsRune("/^(|)", r) })
	return blamed.isRule() && hasAt && slices.Contains(names, localPart)
}

// mayBeDesign reports whether the effect of a standing cause could be how the site is meant to work. Only a change shows that the mail
// used to go elsewhere.
func (c *checker) mayBeDesign(blamed cause, victim harmed, is fate) bool {
	localPart, domain := splitAddress(victim.key)
	if blamed.isRule() && actsOnRecipients(c.uses[blamed.table]) {
		table := c.after(blamed.table)
		isCatchAll := matchingLine(table, sampleAddress(domain)) == blamed.line && matchingLine(table, victim.key) == blamed.line
		if !isCatchAll {
			return true
		}
	}
	// Nobody has listed an address without a table, such as root, so it may never have been meant to receive mail.
	if victim.table == "" && blamed.key != "*" && (blamed.isRule() || !hasRole(c.uses[blamed.table], catalog.Aliases)) {
		return true
	}
	// A gateway passes each user on to some server, and may rewrite the domain for that.
	keepsUser := slices.ContainsFunc(slices.Collect(maps.Keys(is.arrives)), func(address string) bool {
		return strings.HasPrefix(address, localPart+"@")
	})
	return victim.kind == api.MailDiverted && is.class == relayDomains && keepsUser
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
	lines := map[string]int{} // by table
	for _, cause := range group.causes {
		if !cause.isRule() {
			continue
		}
		if _, isKnown := lines[cause.table]; !isKnown {
			lines[cause.table] = matchingLine(c.after(cause.table), address)
		}
		if lines[cause.table] == cause.line {
			return cause
		}
	}
	return group.causes[0]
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
		case isPaused(dest), dest.Status == route.StatusDelivered && c.faultKind(dest) == "" && !isRefused(dest):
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
