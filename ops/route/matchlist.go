package route

import (
	"errors"
	"io/fs"
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
	"postraft/ops/route/conf"
)

// maxIncludeDepth limits how deeply the files of a list may include other files.
const maxIncludeDepth = 10

// canMatchHostname reports whether the list in a parameter has a pattern that could match a client by its name.
func (l *listMatcher) canMatchHostname(parameter string) bool {
	return slices.ContainsFunc(l.index(parameter).patterns, canMatchHostname)
}

// canMatchHostname reports whether a pattern could match a client by its name instead of its IP address.
func canMatchHostname(pattern maincf.ListPattern) bool {
	isIPv4 := strings.Trim(pattern.Text, "0123456789./") == ""
	isIPv6 := strings.HasPrefix(pattern.Text, "[")
	isCIDRTable := strings.Contains(pattern.Text, "cidr:")
	return !isIPv4 && !isIPv6 && !isCIDRTable
}

// A listQuery asks whether the list in a parameter contains a name or an IP address.
type listQuery struct {
	parameter string
	keys      []lookupKey // the case-folded forms of the name; never empty
	addr      netip.Addr  // the address to compare with networks; the zero value matches none
}

// A listMatcher evaluates lists such as mydestination and mynetworks, in which the first matching pattern decides. It
// models match_list.c and match_ops.c. Its errors are those of searcher.find.
type listMatcher struct {
	recorder *recorder
	config   *config
	searcher *searcher
	instance *conf.Config
	parsed   map[listID]*listIndex // caches the results of index
}

// isLocalDomain reports whether a domain is listed in mydestination, or is an address of this instance in brackets
// (resolve_local.c).
func (l *listMatcher) isLocalDomain(domain string) (bool, error) {
	listed, err := l.containsName("mydestination", domain)
	if err != nil || listed {
		return listed, err
	}
	addr, isLiteral := mailaddr.ParseLiteral(domain)
	return isLiteral && l.instance.IsOwnAddress(addr), nil
}

// containsName reports whether the list in a parameter contains name itself.
func (l *listMatcher) containsName(parameter, name string) (bool, error) {
	return l.contains(listQuery{
		parameter: parameter,
		keys:      []lookupKey{fullKey(l.config.fold(name))},
	})
}

// containsDomainOrParent reports whether the list in a parameter contains a domain or one of its parents.
func (l *listMatcher) containsDomainOrParent(parameter, domain string) (bool, error) {
	keys := domainKeys(l.config, l.config.fold(domain), parameter)
	return l.contains(listQuery{
		parameter: parameter,
		keys:      keySequence(keys),
	})
}

// containsClient reports whether the list in a parameter contains a client's IP address or, if it has one, its name.
func (l *listMatcher) containsClient(parameter string, client smtpClient) (bool, error) {
	keys := []lookupKey{fullKey(client.addr.String())}
	if client.name != "" {
		nameKeys := domainKeys(l.config, l.config.fold(client.name), parameter)
		keys = append(keys, keySequence(nameKeys)...)
	}
	return l.contains(listQuery{
		parameter: parameter,
		keys:      keys,
		addr:      client.addr,
	})
}

// contains reports whether a pattern matches the query, and the first one that does is not negated.
func (l *listMatcher) contains(query listQuery) (bool, error) {
	for _, pattern := range l.index(query.parameter).candidates(query) {
		matched, err := l.matchPattern(query, pattern)
		if err != nil {
			return false, err
		}
		if matched {
			return !pattern.IsNegated, nil
		}
	}
	return false, nil
}

// matchPattern reports whether a pattern matches the query, regardless of negation.
func (l *listMatcher) matchPattern(query listQuery, pattern maincf.ListPattern) (bool, error) {
	if pattern.IsFile() {
		l.recorder.explainCause(CauseMissingTable, query.parameter, "The file %s in %s does not exist.", pattern.Text, query.parameter)
		return false, dict.ErrRetry
	}
	if pattern.IsTable() {
		m, err := l.searcher.find(search{
			kind:        listSearch,
			parameter:   query.parameter,
			tables:      []string{pattern.Text},
			keys:        query.keys,
			matchFormat: "The table lists %[1]s.",
			subject:     query.keys[0].text,
		})
		return m.found, err
	}

	text := l.config.fold(pattern.Text)
	for _, key := range query.keys {
		if key.text == text {
			return true, nil
		}
	}
	if !query.addr.IsValid() {
		return false, nil
	}
	return l.matchAddr(query, text)
}

// matchAddr reports whether a pattern is the IP address of the query, or a network that contains it (match_hostaddr).
// A malformed network of the same address family is a temporary error.
func (l *listMatcher) matchAddr(query listQuery, pattern string) (bool, error) {
	pattern = strings.ReplaceAll(pattern, "[", "")
	pattern = strings.ReplaceAll(pattern, "]", "")

	isNetwork := strings.Contains(pattern, "/")
	sameFamily := strings.Contains(pattern, ":") == query.addr.Is6()
	if !isNetwork || !sameFamily {
		addr, err := netip.ParseAddr(pattern)
		return err == nil && addr == query.addr, nil
	}

	// Postfix does not accept a network that has host bits set, such as 192.0.2.1/24.
	network, err := netip.ParsePrefix(pattern)
	if err != nil || network != network.Masked() {
		advice := ""
		if err == nil {
			advice = " (the network of that address is " + network.Masked().String() + ")"
		}
		l.recorder.explainCause(CauseInvalidConfig, query.parameter, "%s in %s is not a valid network%s.", pattern, query.parameter, advice)
		return false, dict.ErrRetry
	}
	return network.Contains(query.addr), nil
}

// index returns the list in a parameter, with each /file/name replaced by the patterns in that file.
func (l *listMatcher) index(parameter string) *listIndex {
	id := listID{service: l.config.service, parameter: parameter}
	if index, isParsed := l.parsed[id]; isParsed {
		return index
	}
	index := newListIndex(l.parse(parameter, l.config.value(parameter), 0), l.config.fold)
	if !l.recorder.aborted() {
		l.parsed[id] = index
	}
	return index
}

// parse returns the patterns in text, which is nested in depth files (match_list_parse).
func (l *listMatcher) parse(parameter, text string, depth int) []maincf.ListPattern {
	var patterns []maincf.ListPattern
	for _, pattern := range maincf.ParseMatchList(text) {
		if pattern.IsFile() {
			patterns = append(patterns, l.include(parameter, pattern, depth)...)
		} else {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// include returns the patterns in a file. Negating the file inverts each of them. A file that does not exist stays in the list, and fails
// every query that reaches it.
func (l *listMatcher) include(parameter string, file maincf.ListPattern, depth int) []maincf.ListPattern {
	if depth == maxIncludeDepth {
		l.recorder.abort(parameter, "The files of "+parameter+" include each other.")
	}
	if l.recorder.aborted() {
		return nil
	}

	contents, err := l.config.files.read(file.Text)
	if errors.Is(err, fs.ErrNotExist) {
		return []maincf.ListPattern{file}
	}
	if err != nil {
		l.config.abortAtFile(parameter, err)
	}
	patterns := l.parse(parameter, contents, depth+1)
	if file.IsNegated {
		for i := range patterns {
			patterns[i].IsNegated = !patterns[i].IsNegated
		}
	}
	return patterns
}

// A Domain describes how Postfix treats the addresses of a domain.
type Domain struct {
	// Class is the parameter that gives the domain its address class, such as relay_domains. It is empty for a foreign domain.
	Class string

	// Recipients is the parameter for the valid recipients of that class. It is empty if the class has none.
	Recipients string

	// HasBareKeys is true if address tables are also searched for the local part alone.
	HasBareKeys bool
}

// Classify returns the address class of a domain. known is false if the domain is malformed, or a table cannot be read.
func (tracer Tracer) Classify(name string) (domain Domain, known bool) {
	t := beginTableTrace(tracer)
	defer t.end()
	daemon := t.daemon(tracer.Config.Master().Rewrite())
	if !daemon.resolver.isValidDomain(name) {
		return Domain{}, false
	}
	class, err := daemon.resolver.classify(name)
	domain = Domain{
		Class:       class.domainsParameter,
		Recipients:  class.recipientsParameter,
		HasBareKeys: class == localClass || daemon.config.fold(name) == daemon.config.fold(daemon.config.myorigin()),
	}
	return domain, err == nil && !t.recorder.aborted()
}

// Lists reports whether a parameter such as relay_domains is known to list a domain itself, as opposed to its parent.
func (tracer Tracer) Lists(parameter, domain string) bool {
	t := beginTableTrace(tracer)
	defer t.end()
	listed, err := t.daemon(tracer.Config.Master().Rewrite()).lists.containsName(parameter, domain)
	return listed && err == nil && !t.recorder.aborted()
}
