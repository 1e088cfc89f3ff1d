package stalerule

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/stale"
	"postraft/ops/postfix/stamp"
)

// This file translates lists of domains (match_list.c) into a form that needs only raft tables. The domains in local files are copied.
//
// Some elements cannot be translated, such as an SQL table. The result may then have too few virtual alias domains, but never too
// many: a wrong one would defer the valid recipients of another class.

// maxIncludeDepth limits how deeply the files of a list may include other files.
const maxIncludeDepth = 10

// An element is one word of a list.
type element struct {
	stale.DomainPattern
	table string // see DomainSource
	err   error  // why the domains that it matches are not known

	isPattern bool // Postfix takes the table, or the unionmap around it, for one of patterns
}

// hasParentStyle reports whether example.org, and not .example.org, matches the subdomains in a parameter (match_parent_style.c).
func (p *planner) hasParentStyle(parameter string) bool {
	for _, pattern := range maincf.ParseMatchList(p.Config.Master().Rewrite().Value("parent_domain_matches_subdomains")) {
		if strings.EqualFold(pattern.Text, parameter) {
			return !pattern.IsNegated
		}
	}
	return false
}

// aliasDomains returns the virtual alias domains. It records a gap in s if some of them are not known.
func (p *planner) aliasDomains(s search) (*stale.DomainClass, error) {
	local, err := p.readParameter("mydestination")
	if err != nil {
		return nil, err
	}
	listed, err := p.readParameter("virtual_alias_domains")
	if err != nil {
		return nil, err
	}

	var class stale.DomainClass
	for _, element := range local {
		if element.err != nil {
			return nil, fmt.Errorf("mydestination takes precedence over virtual_alias_domains, and %w", element.err)
		}
		class.Except = append(class.Except, element.DomainPattern)
	}
	for _, element := range listed {
		switch {
		case element.err == nil:
			class.Listed = append(class.Listed, element.DomainPattern)
		case element.Negated:
			return nil, fmt.Errorf("virtual_alias_domains has exceptions, and %w", element.err)
		default:
			p.addGap(s, fmt.Errorf("%w; this affects only those domains", element.err))
		}
	}
	return &class, nil
}

// readParameter returns the elements of a list, on which all trivial-rewrite(8) services must agree.
func (p *planner) readParameter(parameter string) ([]element, error) {
	value := p.Config.Master().Rewrite().Value(parameter)
	for _, service := range p.services("trivial-rewrite") {
		if service.Value(parameter) != value {
			return nil, fmt.Errorf("the rewrite services in master.cf differ in %s", parameter)
		}
	}
	return p.readList(value, 0), nil
}

// readList returns the elements of a list that is nested in depth files.
func (p *planner) readList(text string, depth int) []element {
	var elements []element
	for _, pattern := range maincf.ParseMatchList(text) {
		for _, element := range p.readPattern(pattern, depth) {
			element.Negated = element.Negated != pattern.IsNegated
			elements = append(elements, element)
		}
	}
	return elements
}

// readPattern returns the elements for a /file/name, a type:table or a domain.
func (p *planner) readPattern(pattern maincf.ListPattern, depth int) []element {
	word := pattern.Text
	switch {
	case pattern.IsFile():
		text, err := p.readFile(word)
		if err != nil || depth == maxIncludeDepth {
			// The file may have elements of either sign.
			unknown := element{err: fmt.Errorf("the agent cannot read %s", word)}
			exception := unknown
			exception.Negated = true
			return []element{unknown, exception}
		}
		return p.readList(string(text), depth+1)
	case pattern.IsTable():
		var elements []element
		for _, table := range unionMembers(word) {
			member := p.readTable(table)
			member.table = table
			member.isPattern = p.isPattern(word)
			elements = append(elements, member)
		}
		return elements
	default:
		return []element{p.elementOf([]string{word})}
	}
}

// readFile reads a local file, and keeps its content in the plan.
func (p *planner) readFile(path string) ([]byte, error) {
	text, err := p.ReadFile(path)
	if err == nil {
		p.plan.Files[path] = text
	}
	return text, err
}

func (p *planner) readTable(table string) element {
	if raftTable := p.RaftTableBehind(table); raftTable != "" {
		return element{RaftTable: raftTable}
	}
	keys, err := p.keysOf(dict.TrimDebug(dict.TrimProxy(table)))
	if err != nil {
		return element{err: fmt.Errorf("the agent cannot list the domains in %s (%w)", describe(table), err)}
	}
	return p.elementOf(keys)
}

// keysOf returns the keys of a table outside postraft.
func (p *planner) keysOf(table string) ([]string, error) {
	if stamp.Is(table) {
		return nil, nil // The stamp of a mirror is always empty, and has no source file.
	}
	var keys []string
	typ, name, _ := strings.Cut(table, ":")
	if typ == "inline" {
		for _, entry := range dict.Words(dict.Unbrace(name)) {
			key, _, _ := strings.Cut(dict.Unbrace(entry), "=")
			keys = append(keys, strings.TrimSpace(key))
		}
		return keys, nil
	}
	if dict.DatabaseSuffix(typ) == "" && typ != "texthash" {
		return nil, errors.New("it is neither a raft table nor an indexed file")
	}

	_, text, err := p.ReadSource(table)
	if err != nil {
		return nil, err
	}
	content, _, err := dict.LoadSource(bytes.NewReader(text), dict.SourceOptions{Lenient: true, Verbatim: true})
	if err != nil {
		return nil, errors.New("its source file is malformed") // The error may quote an entry.
	}
	for key := range content.All() {
		keys = append(keys, string(key))
	}
	return keys, nil
}

// elementOf returns the element that matches the domains among some keys. By default, they share a table with the aliases.
func (p *planner) elementOf(keys []string) element {
	var names []string
	for _, key := range keys {
		if !strings.Contains(key, "@") {
			names = append(names, string(dict.AppendFoldAs(nil, []byte(key), p.plan.Rule.NoUTF8)))
		}
	}
	slices.Sort(names)
	return element{Names: names}
}
