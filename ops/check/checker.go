package check

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// An origin says how an entry relates to the change under review.
type origin int

const (
	added     origin = iota // in an audit, every entry counts as added
	modified                // the key had another value before
	unchanged               // only other entries that it depends on have changed
)

// An entry is an entry of a table with fixed keys, or a rule.
type entry struct {
	table  string
	key    string // the pattern of a rule
	value  string
	line   int // of a rule; 0 for a fixed key
	origin origin

	isCovered bool // the value is a permanent one that a temporary value hides
	isNetwork bool // the rule has been put into a cidr table on its own
}

// entryOf returns the entry that results from the change of a fixed key. The value of a deleted entry is empty.
func entryOf(table string, change fsm.Change) entry {
	e := entry{table: table, key: string(change.Key), value: string(change.New)}
	if change.Old != nil {
		e.origin = modified
	}
	return e
}

func (e entry) isRule() bool {
	return e.line > 0
}

// A checker looks for the problems of one instance.
type checker struct {
	*instance
	ctx   context.Context
	found *findings

	before Tables // nil in an audit
	after  Tables
	tracer route.Tracer // over after

	screen      *screen
	pending     []candidate // waiting for flush
	exactTraces int         // see maxExactTraces
	suggestions int         // see maxSuggestions
	seeds       *seeds      // nil in an audit

	causes      []cause               // the entries that concern whole domains
	lostDomains map[string]bool       // those for which a cause has been reported
	domains     map[string]*domainUse // of the added addresses; see checkHosted
	undecided   map[string]undecided  // by table
	listings    map[string]*fsm.Table // see listingOf

	strangerLines map[string][]int                 // by table; see mayMatchEverybody
	daemonFaults  map[*conf.Service][]conf.Problem // see daemonProblem
	exposed       exposure                         // only in a review
	due           questionsDue                     // only in a review
}

func newChecker(ctx context.Context, inst *instance, found *findings, before, after Tables) *checker {
	c := &checker{
		instance: inst,
		ctx:      ctx,
		found:    found,
		before:   before,
		after:    after,
		tracer:   inst.TracerAt(after),

		domains:     map[string]*domainUse{},
		undecided:   map[string]undecided{},
		lostDomains: map[string]bool{},
		listings:    map[string]*fsm.Table{},

		strangerLines: map[string][]int{},
		daemonFaults:  map[*conf.Service][]conf.Problem{},
		exposed:       exposure{causes: map[string][]cause{}},
	}
	c.tracer.Hidden = nil // See checker.probe for what a restricted caller learns.
	c.screen = newScreen(inst, c.tracer, after)
	return c
}

// mustStop reports whether the remaining entries are to be left unchecked.
func (c *checker) mustStop() bool {
	return c.ctx.Err() != nil || c.found.isFull()
}

// review checks the changed entries of each table, and then the aliases that depend on them.
func (c *checker) review(change Change) {
	c.seeds = c.newSeeds()
	for _, table := range slices.Sorted(maps.Keys(change.Entries)) {
		switch {
		case change.Dropped[table]:
			c.checkDropped(table)
		case !c.found.site.Checks(table) || len(c.uses[table]) == 0 || c.after(table) == nil:
			// The entries have no role in this instance.
		case hasSameText(c.before(table), c.after(table)):
			c.reviewNetworks(table, change.Entries[table])
		case dict.IsPattern(c.after(table).Type):
			c.found.isUnusual = true
			c.reviewRules(table, c.before(table), c.after(table))
		default:
			c.reviewEntries(table, change.Entries[table])
		}
	}
	c.flush()
	c.reviewServices()
	c.checkEffects(comparison{causes: c.causes, baseline: change.Before, changed: slices.Collect(maps.Keys(change.Entries))})
	c.reviewExposure()
	c.checkDependents()
	c.checkHosted()
	c.reportUndecided()
}

// audit checks the services, and the entries of the wanted tables.
func (c *checker) audit(isWanted func(table string) bool) {
	if isWanted("") && c.ReadSource != nil {
		c.auditMainCF()
	}
	if c.found.site.sees == nil {
		c.auditServices(isWanted)
	}
	tables := slices.DeleteFunc(c.tableNames(), func(table string) bool { return !isWanted(table) })
	for _, table := range tables {
		c.auditTable(table)
	}
	if archive := c.config.Value(alwaysBCC); archive != "" && isWanted("") && c.found.site.sees == nil {
		c.enqueue(candidate{entry: entry{key: alwaysBCC}, kind: recipientList, members: archive})
		c.flush()
	}
	c.auditStanding(tables)
	c.checkHosted()
	c.reportUndecided()
}

// reviewEntries checks the changes of a table with fixed keys.
func (c *checker) reviewEntries(table string, changes iter.Seq[fsm.Change]) {
	uses := c.uses[table]
	count := 0
	for change := range changes {
		if c.mustStop() {
			c.found.report.Unchecked++
			continue
		}
		e := entryOf(table, change)
		c.noteChange(e, uses)
		c.noteExposure(e, uses)
		c.noteQuestionsForKey(e, uses)
		count++
		c.found.isUnusual = c.found.isUnusual || count > maxExactTraces || !c.isRoutine(change, uses)

		if change.New == nil {
			c.noteRemovedCause(e, uses)
			c.reviewRemoval(e, uses)
		} else {
			c.noteWrittenCause(e, uses)
			c.checkEntry(e, uses)
			c.seedWrite(e, uses)
		}
	}
}

// hasSameText reports whether two versions of a table have the same text of rules. before may be nil.
func hasSameText(before, after *fsm.Table) bool {
	return before != nil && dict.IsPattern(after.Type) && before.Type == after.Type && before.Digest() == after.Digest()
}

// reviewNetworks checks the single networks that have been put into a cidr table, without reading its text.
func (c *checker) reviewNetworks(table string, changes iter.Seq[fsm.Change]) {
	for change := range changes {
		c.noteQuestionsForNetwork(string(change.Key))
		c.found.isUnusual = c.found.isUnusual || !isRefusal(string(change.New))
		if change.New != nil && !c.mustStop() {
			// A new network is the first line of the table.
			e := entry{table: table, key: string(change.Key), value: string(change.New), line: 1, isNetwork: true}
			c.checkEntry(e, c.uses[table])
			c.noteRuleCause(e, c.uses[table])
		}
	}
}

// reviewRules checks the rules of a pattern table that its previous version lacks. before is nil if there was none.
func (c *checker) reviewRules(table string, before, after *fsm.Table) {
	type rule struct{ pattern, result string }
	existing := map[rule]bool{}
	if before != nil && dict.IsPattern(before.Type) {
		for e := range entriesOf(table, before) {
			existing[rule{pattern: e.key, result: e.value}] = true
		}
	}

	uses := c.uses[table]
	for e := range entriesOf(table, after) {
		switch {
		case existing[rule{pattern: e.key, result: e.value}]:
		case c.mustStop():
			c.found.report.Unchecked++
		default:
			c.checkEntry(e, uses)
			c.noteRuleCause(e, uses)
		}
	}
	c.checkRules(table, before)
	c.noteQuestionsForRules(table)

	// Nobody can tell which addresses a rule concerns.
	if hasRole(uses, catalog.Aliases, catalog.Canonical, catalog.Recipients, catalog.Domains, catalog.Relocated, catalog.Transport) {
		c.seeds.addEverything()
		c.causes = append(c.causes, cause{entry: entry{table: table}})
	}
}

// reviewRemoval follows up on a deleted entry. Deleting it is no problem in itself.
func (c *checker) reviewRemoval(e entry, uses []use) {
	c.seedRemoval(e, uses)
	if hasRole(uses, catalog.Transport) {
		// A less specific entry, or a parameter, now chooses the transport.
		e.origin = unchanged
		c.enqueue(candidate{entry: e, kind: domainRoute})
	}
}

// checkEntry checks an entry or a rule in each of its roles.
func (c *checker) checkEntry(e entry, uses []use) {
	if e.origin == added && !e.isRule() && !c.checkKey(e) {
		return
	}
	c.checkValue(e, uses)
	if e.origin == added && !e.isRule() {
		c.noteDomain(e, uses)
	}

	if isNewDomain(e, uses) {
		c.enqueue(candidate{entry: e, kind: newDomain})
	}
	alias, isAlias := asAlias(e, uses)
	if isAlias {
		c.enqueue(alias)
	}
}

// isNewDomain reports whether an entry adds a domain to an address class. A table of aliases is by default a list of domains
// too, but most of its keys without "@" are local parts.
func isNewDomain(e entry, uses []use) bool {
	if e.origin != added || e.isRule() || strings.Contains(e.key, "@") || !hasRole(uses, catalog.Domains) {
		return false
	}
	_, isAlias := asAlias(e, uses)
	return !isAlias
}

// noteChange remembers an address that shows the effect of a changed entry.
func (c *checker) noteChange(e entry, uses []use) {
	if len(c.found.changed) == maxAffected {
		return
	}
	isAboutRecipients := hasRole(uses, catalog.Aliases, catalog.Canonical, catalog.Recipients, catalog.Relocated, catalog.Domains, catalog.Transport) ||
		hasRestriction(uses, recipientAccess)
	if isAboutRecipients && !strings.HasSuffix(e.key, "@") && strings.ContainsAny(e.key, "@.") {
		c.found.noteAddress(&c.found.changed, e, sampleAddress(e.key))
	}
}

// checkDropped reports a table that is about to disappear, if Postfix needs it.
func (c *checker) checkDropped(table string) {
	parameter := c.parameterThatNeeds(table)
	if parameter == "" {
		return
	}
	problem := api.Problem{
		Kind:    api.MissingTable,
		Table:   table,
		Message: fmt.Sprintf("%s in %s/main.cf needs the table, so Postfix defers mail without it", parameter, c.config.Dir()),
		Hint:    "change main.cf on every relay first",
	}
	c.found.add(problem.OnNodes(c.nodes()...))
}

// auditTable checks all entries of a table that the caller may see.
func (c *checker) auditTable(table string) {
	uses := c.uses[table]
	if c.after(table) == nil || !c.found.site.Checks(table) {
		return
	}
	checked := 0
	for e := range entriesOf(table, c.after(table)) {
		switch {
		case !c.found.site.canSee(table, e.key):
		case c.mustStop():
			c.found.report.Unchecked++
		default:
			c.checkEntry(e, uses)
			checked++
			if !e.isRule() && c.concernsDomain(e, uses) {
				c.addCause(e)
			}
		}
	}
	if checked > 0 {
		c.found.entries[table] = checked
	}
	for e := range coveredEntries(table, c.after(table)) {
		if alias, isAlias := asAlias(e, uses); isAlias && c.found.site.canSee(table, e.key) {
			c.enqueue(alias)
		}
	}
	if dict.IsPattern(c.after(table).Type) {
		c.checkRules(table, nil)
	}
	c.flush()
}

// auditConfiguration reports the raft tables that a daemon cannot use, and the serious problems of the configuration.
// isWanted is called with "" for the latter.
func (c *checker) auditConfiguration(isWanted func(table string) bool) {
	isReported := map[conf.Problem]bool{} // Several parameters can name one faulty table.
	for _, problem := range c.config.Check(c.tracer.Exists) {
		table := c.RaftTable(problem.Table)
		id := conf.Problem{Kind: problem.Kind, Table: dict.TrimProxy(problem.Table)}
		if (table != "" || problem.IsSerious()) && isWanted(table) && !isReported[id] {
			isReported[id] = problem.Table != ""
			c.addConfigProblem(table, problem)
		}
	}

	mentions := c.Mentions()
	for _, table := range slices.Sorted(maps.Keys(mentions)) {
		if len(c.uses[table]) == 0 && c.after(table) == nil && isWanted(table) {
			c.addConfigProblem(table, conf.Problem{
				Kind:    conf.MissingTable,
				Message: fmt.Sprintf("the table in %s does not exist", mentions[table]),
				Hint:    fmt.Sprintf(`correct the name, or run "postraft table import %s FILE"`, table),
			})
		}
	}
}

// addConfigProblem reports a problem of the configuration, once for each table and kind.
func (c *checker) addConfigProblem(table string, problem conf.Problem) {
	kind := api.ProblemKind(problem.Kind)
	prefix := c.config.Dir() + ": "
	reported := api.Problem{Kind: kind, Table: table, Message: prefix + problem.Message, Hint: problem.Hint}
	if problem.Line > 0 {
		reported.File = filepath.Join(c.config.Dir(), "master.cf")
		reported.Line = problem.Line
		reported.Message = problem.Message
	}
	position := slices.IndexFunc(c.found.report.Problems, func(p api.Problem) bool {
		return table != "" && p.Table == table && p.Kind == kind && strings.HasPrefix(p.Message, prefix)
	})
	if position >= 0 {
		reported = c.found.report.Problems[position]
	}
	c.found.add(reported.OnNodes(c.nodes()...))
}

// coveredEntries yields the permanent values of a table with fixed keys that return when temporary ones expire.
func coveredEntries(name string, table *fsm.Table) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		if table.TemporaryLen() == 0 || dict.IsPattern(table.Type) {
			return
		}
		for key, item := range table.AnnotatedItems() {
			isCovered := item.IsTemporary() && item.Permanent.Value != nil
			if isCovered && !yield(entry{table: name, key: string(key), value: string(item.Permanent.Value), isCovered: true}) {
				return
			}
		}
	}
}

// entriesOf yields the entries or the rules of a table.
func entriesOf(name string, table *fsm.Table) iter.Seq[entry] {
	return func(yield func(entry) bool) {
		if dict.IsPattern(table.Type) {
			for rule := range pattern.RuleTexts(table.Type, pattern.Text(table.Listing().After(nil))) {
				if !yield(entry{table: name, key: rule.Pattern, value: rule.Result, line: rule.Line}) {
					return
				}
			}
			return
		}
		for key, value := range table.After(nil) {
			if !yield(entry{table: name, key: string(key), value: string(value)}) {
				return
			}
		}
	}
}

// shorten cuts a key or value that is too long for a message.
func shorten(text string) string {
	const maxLength = 120
	if len(text) <= maxLength {
		return text
	}
	return strings.ToValidUTF8(text[:maxLength], "") + "…"
}
