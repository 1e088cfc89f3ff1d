package effects

// This file compares the fates of the sampled addresses, leaves out what was asked for, and blames the rest on a cause.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
)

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
	baseline model.Tables // without the causes

	// changed has the tables of a change. An address whose own entry differs in one of them gets what was asked for.
	changed []string

	isStanding bool     // the baseline is made up; see standing.go
	addresses  []sample // to trace; nil for a sample of all that the causes concern
}

// checkEffects reports what some causes do to existing addresses.
func (c *Checker) checkEffects(compared comparison) {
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
		if c.Ctx.Err() != nil {
			c.Found.Report.Unchecked += len(traced)
			continue
		}
		c.Found.Report.Sampled += group.total - len(traced)
		if why := cmp.Or(group.unlisted, unknown[group]); why != "" && len(results[group]) == 0 {
			c.NoteUndecided(group.causes[0].Entry, why)
		}
		for _, kind := range []api.ProblemKind{api.MailLost, api.MailDiverted} {
			victims := slices.DeleteFunc(slices.Clone(results[group]), func(h harmed) bool { return h.kind != kind })
			if len(victims) > 0 {
				c.reportHarm(group, victims)
			}
		}
		for _, s := range traced[:min(len(traced), 2)] {
			c.Found.NoteChanged(s.Entry, s.Key)
		}
	}
}

// traceSamples returns the harmed addresses of a group, and why the mail of some could not be followed.
func (c *Checker) traceSamples(group *sampleGroup, compared comparison) (victims []harmed, unknown string) {
	senders := group.senders()
	for _, s := range group.samples() {
		if c.Ctx.Err() != nil {
			break
		}
		was := c.fateOf(s.Key, compared.baseline, senders)
		is := c.fateOf(s.Key, c.After, senders)
		if why := cmp.Or(was.unknown, is.unknown); why != "" {
			unknown = why
			continue
		}
		found := c.harmBetween(was, is, s.Key)
		if found.kind == "" || c.Accepts(s.Entry, found.kind) {
			continue
		}
		victim := harmed{harm: found, sample: s}
		blamed := c.blame(group, s.Key)
		if !c.isAskedForBy(blamed, victim) && !(compared.isStanding && c.mayBeDesign(blamed, victim, is)) {
			victims = append(victims, victim)
		}
	}
	return victims, unknown
}

// isAskedForBy reports whether a cause is evidently meant for an address: a rule such as /^postmaster@/ that spells out its local part,
// or the rewriting of the host's own accounts.
func (c *Checker) isAskedForBy(blamed cause, victim harmed) bool {
	localPart, domain := model.SplitAddress(victim.Key)
	if c.IsHostName(domain) && (blamed.IsRule() || c.Uses[blamed.Table].IsOnlyCanonical()) {
		return true
	}
	beforeAt, _, hasAt := strings.Cut(strings.ToLower(strings.ReplaceAll(blamed.Key, `\`, "")), "@")
	names := strings.FieldsFunc(beforeAt, func(r rune) bool { return strings.ContainsRune("/^(|)", r) })
	return blamed.IsRule() && hasAt && slices.Contains(names, localPart)
}

// mayBeDesign reports whether the effect of a standing cause could be how the site is meant to work. Only a change shows that the mail
// used to go elsewhere.
func (c *Checker) mayBeDesign(blamed cause, victim harmed, is fate) bool {
	localPart, domain := model.SplitAddress(victim.Key)
	if blamed.IsRule() && c.Uses[blamed.Table].ActsOnRecipients() {
		table := c.After(blamed.Table)
		isCatchAll := model.MatchingLine(table, model.SampleAddress(domain)) == blamed.Line
		if !isCatchAll || model.MatchingLine(table, victim.Key) != blamed.Line {
			return true
		}
	}
	// Nobody has listed an address without a table, such as root, so it may never have been meant to receive mail.
	if victim.Table == "" && blamed.Key != "*" && (blamed.IsRule() || !c.Uses[blamed.Table].HasRole(catalog.Aliases)) {
		return true
	}
	// A gateway passes each user on to some server, and may rewrite the domain for that.
	keepsUser := slices.ContainsFunc(slices.Collect(maps.Keys(is.arrives)), func(address string) bool {
		return strings.HasPrefix(address, localPart+"@")
	})
	return victim.kind == api.MailDiverted && is.class == model.RelayDomains && keepsUser
}

// reportHarm reports the addresses that one cause harms in one way.
func (c *Checker) reportHarm(group *sampleGroup, victims []harmed) {
	first := victims[0]
	blamed := c.blame(group, first.Key)
	var examples []string
	for _, victim := range victims {
		if _, domain := model.SplitAddress(victim.Key); victim.kind == api.MailLost && !c.Accepts(blamed.Entry, api.MailLost) {
			c.LostDomains[domain] = true
		}
		if len(examples) < findings.MaxExamples && c.Site.CanSee(victim.Table, victim.Key) {
			examples = append(examples, victim.Key)
			c.Found.NoteTroubled(victim.Entry, victim.Key)
		}
	}

	var message string
	switch {
	case len(examples) == 0 || examples[0] != first.Key:
		message = fmt.Sprintf("mail for %d existing addresses no longer reaches them", len(victims))
	case len(victims) == 1:
		message = "mail for " + findings.Shorten(first.Key) + " " + first.what
	case len(victims) == 2 && len(examples) == 2:
		message = fmt.Sprintf("mail for %s %s, and %s is affected too", findings.Shorten(first.Key), first.what, findings.Shorten(examples[1]))
	default:
		message = fmt.Sprintf("mail for %s %s, and %d more addresses are affected, such as %s",
			findings.Shorten(first.Key), first.what, len(victims)-1, findings.List(examples[min(1, len(examples)-1):]))
	}
	if traced := len(group.samples()); traced < group.total {
		message += fmt.Sprintf(" (of a sample of %d among %d)", traced, group.total)
	}
	if blamed.Key != "" {
		message = "because of " + findings.Shorten(blamed.Key) + ", " + message
	}
	problem := api.Problem{Kind: first.kind, Message: message, Hint: c.hintForHarm(blamed)}
	c.ReportCaused(blamed.Entry, findings.WithExamples(problem, len(victims), examples), "")
}

// blame returns the cause in a group that best explains the harm to an address: the rule that matches it, or else the first entry.
func (c *Checker) blame(group *sampleGroup, address string) cause {
	lines := map[string]int{} // by table
	for _, cause := range group.causes {
		if !cause.IsRule() {
			continue
		}
		if _, isKnown := lines[cause.Table]; !isKnown {
			lines[cause.Table] = model.MatchingLine(c.After(cause.Table), address)
		}
		if lines[cause.Table] == cause.Line {
			return cause
		}
	}
	return group.causes[0]
}

func (c *Checker) hintForHarm(blamed cause) string {
	uses := c.Uses[blamed.Table]
	switch {
	case strings.HasPrefix(blamed.Key, "@") && uses.HasRole(catalog.Aliases):
		return "give each mailbox an alias to itself, which takes precedence"
	case blamed.Key == "*":
		return `give each hosted domain its own entry, such as "example.com :"`
	case blamed.IsRule() || blamed.Key == "":
		return "make the rules more specific"
	default:
		return "remove those addresses first, or in the same change"
	}
}
