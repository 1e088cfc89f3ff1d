// Package stalerule derives the rule for stale tables (package stale) from the configuration of a Postfix instance.
//
// A proxymap request names a table and a key, but not the parameter for which Postfix asks. RETRY for a key therefore reaches every
// use of that table. The invariant is that the rule never defers a message that Postfix would have delivered. Where that cannot be
// shown, the rule leaves the address class alone, and a Gap says why. The steps are:
//
//  1. Find the searches that can reject a recipient: one for each address class, and more if master.cf overrides it (search.go).
//  2. In each search, choose a decider: the last table that postraft serves, and whose other uses RETRY cannot disturb (conflicts.go).
//  3. For virtual_alias_maps, which is searched for every recipient, describe the virtual alias domains (domains.go).
//  4. Add the access tables that list recipients (access.go), and the mail that smtpd(8) does not validate (unlisted.go).
//  5. Describe all domains for the defer lookup (deferlookup.go).
//
// Package forecast then traces unknown recipients under the rule, to find out what it achieves.
package stalerule

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// An Instance is what a rule is derived from. All fields but PatternTables and WatchedFiles are required.
type Instance struct {
	mta.Setup
	PatternTables []string // the raft tables of the types cidr, regexp and pcre
	WatchedFiles  []string // as in the setting watch_file, such as /etc/postfix/lists or hash:/etc/postfix/lists

	// These read the local files that list domains. See mta.Instance.ReadSource.
	ReadFile   func(path string) ([]byte, error)
	ReadSource func(table string) (path string, text []byte, err error)
}

// A Plan is the rule of an instance, with its gaps.
type Plan struct {
	Rule stale.Rule
	Gaps []Gap

	// LookedUp has the raft tables that the instance uses for more than a cache.
	LookedUp []string

	// RecipientTables has the raft tables whose entries can concern a recipient. A list of banned clients is not among them.
	RecipientTables []string

	// DomainLists has the raft tables in which the instance looks up domains. Unlike Rule.Domains, it survives WithoutDeferrals.
	DomainLists []string

	// Covered has the raft tables that the instance uses. The rule can judge a miss only in these.
	Covered map[string]bool

	// Classes has the four address classes. Files has the content of the local files that their domains or myorigin need, by path.
	Classes []Class
	Files   map[string][]byte
}

// A Class is an address class of Postfix.
type Class struct {
	Domains    string // the parameter, such as relay_domains
	Recipients string // likewise, such as relay_recipient_maps
	Lists      []DomainSource
	RaftTables []string // all that Domains names

	// Remedy says how to defer the unknown recipients whom smtpd(8) does not validate. It is empty if that is done, or cannot be done.
	Remedy string
}

// A DomainSource is one word in the list of domains of a class.
type DomainSource struct {
	stale.DomainPattern
	Table     string // as in main.cf; empty for a domain
	IsUnknown bool   // the agent cannot list its domains
	Copy      string // the raft table with the fallback copy of Table, if it has one
}

// A Gap is a search that still rejects unknown recipients while its tables are stale.
type Gap struct {
	Parameter string   // such as relay_recipient_maps
	DependsOn []string // see stale.Decider
	Reason    string   // a clause, followed by the remedy if there is one

	// NeedsLastTable is true if the remedy is to append an empty raft table to the parameter in main.cf.
	NeedsLastTable bool
}

type planner struct {
	Instance
	uses     []catalog.Use
	searches []search
	plan     Plan
}

// Derive returns the plan for an instance. Equal inputs give equal plans.
func Derive(instance Instance) *Plan {
	p := &planner{Instance: instance, uses: instance.Uses()}
	p.plan.Files = map[string][]byte{}
	p.searches = p.findSearches()
	p.plan.LookedUp = slices.Sorted(maps.Keys(p.FirstParameters()))
	p.plan.Covered = map[string]bool{}
	for table, uses := range p.RaftTableUses() {
		p.plan.Covered[table] = true
		if slices.ContainsFunc(uses, catalog.ConcernsRecipients) {
			p.plan.RecipientTables = append(p.plan.RecipientTables, table)
		}
	}
	slices.Sort(p.plan.RecipientTables)
	p.plan.Rule = stale.Rule{
		Deciders:   map[string]stale.Decider{},
		NoUTF8:     !isEnabled(p.Config.Master(), "smtputf8_enable"),
		Delimiters: p.delimiters(),
	}

	for _, search := range p.searches {
		if len(search.dependsOn) == 0 || search.acceptsEverybody() {
			continue
		}
		if err := p.addDecider(search); err != nil {
			p.addGap(search, err)
		}
	}
	p.addAccessLists()
	p.addClasses()
	p.plan.describeDomains()
	addValidatingTables(&p.plan.Rule, p.uses)
	return &p.plan
}

// addValidatingTables records the tables whose entries make a recipient or a domain valid.
func addValidatingTables(rule *stale.Rule, uses []catalog.Use) {
	var recipientTables, domainTables []string
	for _, use := range uses {
		entry := catalog.Of(use)
		name := dict.TrimProxy(use.Table)
		switch {
		case use.InPipeline: // A later member may still drop the key.
		case entry.Miss == catalog.RejectsRecipient:
			recipientTables = append(recipientTables, name)
		case entry.Role == catalog.Domains:
			domainTables = append(domainTables, name)
		}
	}
	rule.RecipientTables = union(rule.RecipientTables, recipientTables)
	rule.DomainTables = union(rule.DomainTables, domainTables)
}

// addDecider adds the decider of a search to the rule, or returns why it has none.
func (p *planner) addDecider(s search) error {
	if err := p.checkServices(s); err != nil {
		return err
	}
	table, alternatives, err := p.chooseDecider(s)
	if err != nil {
		return fmt.Errorf("%w; to defer them, %s", err, p.remedy(s, err))
	}

	// One table can decide for several address classes.
	name := dict.TrimProxy(table)
	decider := p.plan.Rule.Deciders[name]
	decider.DependsOn = union(decider.DependsOn, s.dependsOn)
	decider.Alternatives = union(decider.Alternatives, alternatives)
	decider.WholeAddress = s.hasOnlyPatterns()
	if s.isForAliases() {
		decider.Domains, err = p.aliasDomains(s)
		if err != nil {
			return err
		}
	}
	p.plan.Rule.Deciders[name] = decider
	return nil
}

// chooseDecider returns the last table of a search that can safely answer RETRY, with its stale.Decider.Alternatives. If there is
// none, the error is about the last candidate in the search.
func (p *planner) chooseDecider(s search) (table string, alternatives []string, err error) {
	var obstacles []error
	for _, candidate := range slices.Backward(s.tables) {
		if !candidate.isServed || !s.sendsLastKeyTo(candidate) {
			continue
		}
		alternatives, err := p.checkUses(s, candidate.name)
		if err == nil {
			return candidate.name, alternatives, nil
		}
		obstacles = append(obstacles, err)
	}
	if len(obstacles) > 0 {
		return "", nil, obstacles[0]
	}
	return "", nil, errors.New("its last lookup is in a local file, or otherwise does not pass through postraft")
}

// addGap records a gap, unless another service has the same one.
func (p *planner) addGap(s search, reason error) {
	gap := Gap{Parameter: s.parameter, DependsOn: s.dependsOn, Reason: reason.Error(), NeedsLastTable: p.needsLastTable(s)}
	for i, known := range p.plan.Gaps {
		if known.Parameter == gap.Parameter && known.Reason == gap.Reason {
			p.plan.Gaps[i].DependsOn = union(known.DependsOn, gap.DependsOn)
			return
		}
	}
	p.plan.Gaps = append(p.plan.Gaps, gap)
}

// delimiters returns the characters that begin an address extension in any service.
func (p *planner) delimiters() string {
	all := p.Config.Value("recipient_delimiter")
	for _, service := range p.Config.Services() {
		own := service.Value("recipient_delimiter")
		if !strings.Contains(all, own) {
			all += own
		}
	}
	return all
}

func (p *planner) services(daemon string) []*conf.Service {
	var found []*conf.Service
	for _, service := range p.Config.Services() {
		if service.Command() == daemon {
			found = append(found, service)
		}
	}
	return found
}

func isEnabled(service *conf.Service, parameter string) bool {
	return maincf.IsYes(service.Value(parameter))
}

// union returns the names in a and b, sorted and without duplicates.
func union(a, b []string) []string {
	names := slices.Concat(a, b)
	slices.Sort(names)
	return slices.Compact(names)
}
