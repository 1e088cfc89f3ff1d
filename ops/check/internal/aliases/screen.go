package aliases

// Tracing an alias such as "sales@example.com ann, bob" takes tens of microseconds, which is too slow for a million of them. The screen in
// this file expands an alias with a few direct lookups instead. It either proves that all members arrive, or calls the alias suspect, and
// only suspect aliases are traced.
//
// Invariant: the tracer finds no fault in an alias that the screen passes. So the screen has no rules of its own. The keys that it looks
// up come from package route, and what happens to the mail of a domain comes from one trace (screendomain.go).

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// suspect is the weight of an alias that the screen cannot prove sound.
const suspect = math.MaxInt32

var errNeedsTrace = errors.New("only a trace can look into a unionmap or pipemap")

// A screen weighs aliases. The weight of an alias is the number of addresses in its whole expansion, including the intermediate ones. It
// bounds both the size and the depth, which Postfix limits.
type screen struct {
	instance *model.Instance
	tracer   route.Tracer
	tables   model.Tables

	// sparesDatabases leaves out the SQL and LDAP tables of transports and relocations, so that a write does not wait for them.
	sparesDatabases bool

	delimiters string // recipient_delimiter
	origin     string // "@" and the domain that Postfix appends to a member without one; empty if it is not known
	limit      int    // the smaller one of Postfix's limits

	sources    map[string][]source    // by parameter
	domains    map[string]*domainInfo // nil for a domain whose class is not known
	weights    map[string]int         // of the aliases that are members of others
	newDomains []string               // the domains that were described since settle, which forget deletes

	key    []byte // a buffer for lookups
	failed bool   // a lookup for the current alias has failed
}

// A source is one of the tables in a parameter, or several consecutive ones that are searched as one.
type source struct {
	name  string       // as in main.cf; that of the first table
	fixed *fixedTables // nil unless they are raft tables with fixed keys, for which no server may answer
}

func newScreen(inst *model.Instance, tracer route.Tracer, tables model.Tables) *screen {
	// With an invalid limit, which becomes zero, every alias is suspect.
	cleanup := inst.Config.Master().Cleanup()
	size, _ := strconv.Atoi(cleanup.Value("virtual_alias_expansion_limit"))
	depth, _ := strconv.Atoi(cleanup.Value("virtual_alias_recursion_limit"))
	origin := ""
	if maincf.IsYes(cleanup.Value("append_at_myorigin")) && model.IsPlain(cleanup.Value("myorigin")) {
		origin = "@" + cleanup.Value("myorigin")
	}
	return &screen{
		origin:     origin,
		instance:   inst,
		tracer:     tracer,
		tables:     tables,
		delimiters: cleanup.Value("recipient_delimiter"),
		limit:      min(size, depth),
		sources:    map[string][]source{},
		domains:    map[string]*domainInfo{},
		weights:    map[string]int{},
	}
}

// forget discards what the screen has learned since settle, because Batch may have given provisional answers.
func (s *screen) forget() {
	for _, name := range s.newDomains {
		delete(s.domains, name)
	}
	s.newDomains = nil
	clear(s.weights)
}

// settle keeps the domains for later batches. Classifying them again for each would take quadratic time.
func (s *screen) settle() {
	s.newDomains = nil
	if len(s.domains) > model.MaxDomains {
		clear(s.domains)
	}
}

// findLoop returns a path of virtual aliases that starts at one with the given members, and ends where it has been before. It returns nil
// if it finds none, as when the expansion is merely too large.
func (s *screen) findLoop(alias, members string) []string {
	path := []string{alias}
	isDone := map[string]bool{}
	var search func(members string) bool
	search = func(members string) bool {
		for _, member := range dict.RecipientAddresses(strings.ToLower(members)) {
			if !strings.Contains(member, "@") {
				member += s.origin
			}
			if member == path[len(path)-1] || isDone[member] || len(isDone)+len(path) > s.limit {
				continue
			}
			isLoop := slices.Contains(path, member)
			path = append(path, member)
			if isLoop || search(s.searchOrFail(model.VirtualAliasMaps, []string{member}).value) {
				return true
			}
			path = path[:len(path)-1]
			isDone[member] = true
		}
		return false
	}
	if !search(members) {
		return nil
	}
	return path
}

// weigh returns the weight of the alias with the given key and members, or suspect.
func (s *screen) weigh(alias, members string) int {
	s.failed = false
	return s.weighList(alias, members, 1)
}

func (s *screen) weighList(alias, members string, depth int) int {
	weight := 1
	for member := range strings.FieldsFuncSeq(members, isListSeparator) {
		member = s.withOrigin(member)
		weight += s.weighMember(member, member == alias, depth)
		if weight >= s.limit || s.failed {
			return suspect
		}
	}
	if weight == 1 {
		return suspect
	}
	return weight
}

func isListSeparator(r rune) bool {
	return r == ',' || r == ' ' || r == '\t'
}

// weighMember returns the weight of one member. isFinal is true for a member of itself, which is not expanded again.
func (s *screen) weighMember(address string, isFinal bool, depth int) int {
	keys, domain := s.keysOf(address)
	if domain == nil || depth >= s.limit {
		return suspect
	}
	if !isFinal {
		alias := s.searchOrFail(model.VirtualAliasMaps, keys)
		mayInheritExtension := alias.key != address && strings.ContainsAny(mailaddr.LocalPart(address), s.delimiters)
		if alias.value != "" && mayInheritExtension {
			return suspect
		}
		if alias.value != "" {
			return s.weighNested(address, alias.value, depth)
		}
	}
	if !s.arrives(keys, domain) {
		return suspect
	}
	return 1
}

// keysOf returns the lookup keys of an address in lower case, and its domain. The domain is nil if only a trace can follow the address.
func (s *screen) keysOf(address string) ([]string, *domainInfo) {
	const maxLength = 254
	if !model.IsOrdinaryAddress(address) || len(address) > maxLength {
		return nil, nil
	}
	// Postfix refuses a leading hyphen, and quotes a local part whose dots do not each stand between two words.
	if address[0] == '-' || address[0] == '.' || strings.Contains(address, "..") || strings.Contains(address, ".@") {
		return nil, nil
	}
	domain := s.domain(mailaddr.Domain(address))
	if domain == nil {
		return nil, nil
	}

	keys := route.AddressKeys(s.instance.Config.Master().Cleanup(), address)
	if !domain.hasBareKeys {
		keys = slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(key, "@") })
	}
	return keys, domain
}

// withOrigin returns a member of a list in lower case, and with the domain that Postfix appends if it has none.
func (s *screen) withOrigin(member string) string {
	member = strings.ToLower(member)
	if !strings.Contains(member, "@") {
		return member + s.origin
	}
	return member
}

// weighNested returns the weight of an alias that is a member of another one.
func (s *screen) weighNested(alias, members string, depth int) int {
	weight, known := s.weights[alias]
	if known {
		return weight
	}
	// Until the weight is known, meeting the alias again means a loop.
	s.weights[alias] = suspect
	if strings.HasPrefix(members, "@") {
		members = mailaddr.LocalPart(alias) + members
	}
	weight = s.weighList(alias, members, depth+1)
	s.weights[alias] = weight
	return weight
}

// A match is the entry that a search has found. Its value is empty if there is none.
type match struct {
	key   string
	value string
}

// searchOrFail searches the tables of a parameter for the keys of an address. A failed lookup makes the current alias suspect.
func (s *screen) searchOrFail(parameter string, keys []string) match {
	found, err := s.search(s.sourcesOf(parameter), keys, s.tracer.Lookup)
	if err != nil {
		s.failed = true
	}
	return found
}

// search tries each key in every table before the next key, as Postfix does. The keys are in lower case, and the first is the address.
func (s *screen) search(sources []source, keys []string, lookup func(route.Query) (route.Answer, error)) (match, error) {
	for i, key := range keys {
		for _, source := range sources {
			if source.fixed != nil {
				s.key = append(s.key[:0], key...)
				if value, found := source.fixed.get(s.key); found {
					return match{key: key, value: string(value)}, nil
				}
				continue
			}
			if dict.CompoundMembers(source.name) != nil {
				return match{}, errNeedsTrace
			}
			answer, err := lookup(route.Query{Table: source.name, Key: key, Partial: i > 0})
			if err != nil || answer.Found {
				return match{key: key, value: answer.Value}, err
			}
		}
	}
	return match{}, nil
}

func (s *screen) sourcesOf(parameter string) []source {
	sources, known := s.sources[parameter]
	if known {
		return sources
	}
	for _, name := range dict.Words(s.instance.Config.Value(parameter)) {
		name = dict.TrimDebug(name)
		table := s.fixedTable(name)
		followsFixed := len(sources) > 0 && sources[len(sources)-1].fixed != nil
		switch {
		case table == nil:
			sources = append(sources, source{name: name})
		case followsFixed:
			sources[len(sources)-1].fixed.add(table)
		default:
			sources = append(sources, source{name: name, fixed: newFixedTables(table)})
		}
	}
	s.sources[parameter] = sources
	return sources
}

// fixedTable returns the raft table with fixed keys that has all answers of a table in main.cf, or nil if there is none.
func (s *screen) fixedTable(name string) *fsm.Table {
	raftTable := s.instance.RaftTable(name)
	if raftTable == "" || s.instance.AskServer != nil {
		return nil
	}
	table := s.tables(raftTable)
	if table == nil || dict.IsPattern(table.Type) {
		return nil
	}
	return table
}

// withoutExtension returns a local part up to the first recipient_delimiter. That suffices to find similar addresses, although Postfix
// splits some local parts nowhere.
func (s *screen) withoutExtension(localPart string) string {
	end := strings.IndexAny(localPart, s.delimiters)
	if end <= 0 {
		return localPart
	}
	return localPart[:end]
}
