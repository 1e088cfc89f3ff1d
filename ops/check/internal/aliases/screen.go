package aliases

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// suspect is the weight of an alias that the screen cannot prove sound.
const suspect = math.MaxInt32

// A screen proves that the members of an alias all arrive, with far fewer lookups than a trace. It knows only plain
// addresses, virtual aliases and recipient tables. Whatever else it meets makes the alias suspect, so it never causes a
// false alarm.
//
// The weight of an alias is the number of addresses in its whole expansion, including the intermediate ones. It bounds both
// the size and the depth, which Postfix limits.
type screen struct {
	instance *model.Instance
	tracer   route.Tracer
	tables   model.Tables

	delimiters string // recipient_delimiter
	origin     string // "@" and the domain that Postfix appends to a member without one; empty if it is not known
	limit      int    // the smaller one of Postfix's limits

	sources map[string][]source    // by parameter
	domains map[string]*domainInfo // nil for a domain whose class is not known
	weights map[string]int         // of the aliases that are members of others

	unsettled []string        // the keys of domains that forget deletes
	refusals  map[string]bool // see learnRefusals

	key    []byte // a buffer for lookups
	failed bool   // a lookup for the current alias has failed
}

// A source is one of the tables in a parameter.
type source struct {
	name  string     // as in main.cf
	fixed *fsm.Table // nil unless it is a raft table with fixed keys
}

// A domainInfo is what the screen needs to know about a domain.
type domainInfo struct {
	route.Domain
	catchAll   string // the alias for @domain; empty if there is none
	acceptsAll bool   // every address that is not an alias arrives
	recipients []source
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
	for _, name := range s.unsettled {
		delete(s.domains, name)
	}
	s.unsettled = nil
	clear(s.weights)
}

// settle keeps the domains for later batches. Classifying them again for each would take quadratic time.
func (s *screen) settle() {
	s.unsettled = nil
	if len(s.domains) > model.MaxDomains {
		clear(s.domains)
	}
}

// learnRefusals makes the screen suspect the members that have moved, or whose transport refuses mail. That takes a scan of those
// tables, which only a change of many aliases is worth.
func (s *screen) learnRefusals() {
	if s.refusals != nil {
		return
	}
	s.refusals = map[string]bool{}
	for name, uses := range s.instance.Uses {
		table := s.tables(name)
		if table == nil || dict.IsPattern(table.Type) || !uses.HasRole(catalog.Relocated, catalog.Transport) {
			continue
		}
		for key, value := range table.After(nil) {
			if uses.HasRole(catalog.Relocated) || s.instance.RefusesMail(string(value)) {
				s.refusals[string(key)] = true
			}
		}
	}
}

// findLoop returns a path of virtual aliases that starts at one with the given members, and ends where it has been before. It returns nil
// if it finds none, as when the expansion is merely too large.
func (s *screen) findLoop(alias, members string) []string {
	path := []string{alias}
	isDone := map[string]bool{}
	var search func(members string) bool
	search = func(members string) bool {
		for _, member := range route.ParseAddresses(strings.ToLower(members)) {
			if !strings.Contains(member, "@") {
				member += s.origin
			}
			if member == path[len(path)-1] || isDone[member] || len(isDone)+len(path) > s.limit {
				continue
			}
			isLoop := slices.Contains(path, member)
			path = append(path, member)
			if isLoop || search(s.lookup(s.sourcesOf(model.VirtualAliasMaps), member, false)) {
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
		member = strings.ToLower(member)
		if !strings.Contains(member, "@") {
			member += s.origin
		}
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
	const maxLength = 254
	if !model.IsOrdinaryAddress(address) || len(address) > maxLength || address[0] == '-' || depth >= s.limit {
		return suspect
	}
	localPart, name := model.SplitAddress(address)
	domain := s.domain(name)
	if domain == nil {
		return suspect
	}

	if !isFinal {
		members, isExact := s.find(s.sourcesOf(model.VirtualAliasMaps), address, domain)
		if members == "" {
			members = domain.catchAll
		}
		if members != "" {
			// The members may inherit the extension.
			if !isExact && s.withoutExtension(localPart) != localPart {
				return suspect
			}
			return s.weighNested(address, members, depth)
		}
	}

	if len(s.refusals) > 0 && (s.refusals[address] || s.refusals[name] || s.refusals["@"+name] || s.refusals[localPart]) {
		return suspect
	}
	if domain.acceptsAll {
		return 1
	}
	value, _ := s.find(domain.recipients, address, domain)
	if value == "" {
		return suspect
	}
	return 1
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
		localPart, _ := model.SplitAddress(alias)
		members = localPart + members
	}
	weight = s.weighList(alias, members, depth+1)
	s.weights[alias] = weight
	return weight
}

// find returns the value for an address under any key of virtual(5) but @domain, or "" if there is none. isExact is true if
// the key is the address itself.
func (s *screen) find(sources []source, address string, domain *domainInfo) (value string, isExact bool) {
	value = s.lookup(sources, address, false)
	if value != "" {
		return value, true
	}
	localPart, name := model.SplitAddress(address)
	user := s.withoutExtension(localPart)
	if user != localPart {
		value = s.lookup(sources, user+"@"+name, true)
	}
	if value == "" && domain.HasBareKeys {
		value = s.lookup(sources, localPart, true)
	}
	if value == "" && domain.HasBareKeys && user != localPart {
		value = s.lookup(sources, user, true)
	}
	return value, false
}

// lookup returns the first value for a key in lower case, or "" if there is none.
func (s *screen) lookup(sources []source, key string, isPartial bool) string {
	for _, source := range sources {
		if source.fixed != nil {
			s.key = append(s.key[:0], key...)
			value, found := source.fixed.Get(s.key)
			if found {
				return string(value)
			}
			continue
		}

		// Only a trace can look into a unionmap or pipemap.
		if conf.Members(source.name) != nil {
			s.failed = true
			return ""
		}
		answer, err := s.tracer.Lookup(route.Query{Table: source.name, Key: key, Partial: isPartial})
		s.failed = s.failed || err != nil
		if answer.Found {
			return answer.Value
		}
	}
	return ""
}

// domain describes a domain. It returns nil if its class is not known.
func (s *screen) domain(name string) *domainInfo {
	info, known := s.domains[name]
	if known {
		return info
	}
	class, known := s.tracer.Classify(name)
	if known {
		info = &domainInfo{
			Domain:     class,
			catchAll:   s.lookup(s.sourcesOf(model.VirtualAliasMaps), "@"+name, true),
			recipients: s.sourcesOf(class.Recipients),
		}
		switch class.Class {
		case model.VirtualAliasDomains:
			// Only aliases exist in such a domain.
		case model.MyDestination:
			// The usual tables of local recipients are slow to read, and a trace reads them again.
			if len(info.recipients) > 0 && info.recipients[0].fixed == nil {
				info.recipients = nil
			}
		default:
			info.acceptsAll = len(info.recipients) == 0 || s.lookup(info.recipients, "@"+name, true) != ""
		}
	}
	if s.failed {
		info = nil
	}
	s.domains[name] = info
	s.unsettled = append(s.unsettled, name)
	return info
}

// sourcesOf returns the tables in a parameter.
func (s *screen) sourcesOf(parameter string) []source {
	sources, known := s.sources[parameter]
	if known {
		return sources
	}
	for _, name := range dict.Words(s.instance.Config.Value(parameter)) {
		name = conf.TrimDebug(name)
		added := source{name: name}
		raftTable := s.instance.RaftTable(name)
		if raftTable != "" {
			table := s.tables(raftTable)
			if table != nil && !dict.IsPattern(table.Type) {
				added.fixed = table
			}
		}
		sources = append(sources, added)
	}
	s.sources[parameter] = sources
	return sources
}

// withoutExtension returns a local part up to the first recipient_delimiter.
func (s *screen) withoutExtension(localPart string) string {
	end := strings.IndexAny(localPart, s.delimiters)
	if end <= 0 {
		return localPart
	}
	return localPart[:end]
}
