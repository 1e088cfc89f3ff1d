package source

import (
	"bytes"
	"errors"
	"strconv"

	"postraft/dict/internal/copytable"
	"postraft/dict/internal/probing"
)

// This file looks up one key in an SQL or LDAP table as Postfix does, in order to store the answer in a fallback copy. It applies the
// settings that both kinds of table have in common:
//
//	domain           only addresses in these domains are looked up; the list has names, and tables such as hash:/etc/postfix/domains
//	result_format    formats each value, and the results are joined with commas
//	expansion_limit  more values than this make the lookup fail

// errKeyFails means that the server works, but that Postfix gets an error for one key.
var errKeyFails = errors.New("the lookup of a key fails")

// A serverTable is the part of a probing.Server that depends on the kind of server.
type serverTable interface {
	// Rows calls visit for each row that may contain keys. doubt says why rows may be missing, and is empty if none are.
	Rows(visit func([]probing.Cell) error) (doubt string, err error)

	// values returns the raw values of a key. The error may be errKeyFails.
	values(key string) ([]string, error)
}

// A probedServer implements probing.Server.
type probedServer struct {
	table   serverTable
	file    *file
	domains *domainList

	hasDomain func(table, domain string) (bool, error) // looks a domain up in a Postfix table
	verdicts  map[string]bool                          // the results of isAllowedByTables, by domain
}

func newProbedServer(f *file, table serverTable, hasDomain func(table, domain string) (bool, error)) *probedServer {
	return &probedServer{table: table, file: f, domains: f.newDomainList(), hasDomain: hasDomain, verdicts: map[string]bool{}}
}

// Rows implements probing.Server.
func (s *probedServer) Rows(visit func([]probing.Cell) error) (doubt string, err error) {
	return s.table.Rows(func(cells []probing.Cell) error {
		const bytesPerCell = 200 // with its probes
		if err := s.file.memory.Check(int64(bytesPerCell * len(cells))); err != nil {
			return err
		}
		return visit(cells)
	})
}

// Ask implements probing.Server. The answer is Unknown if Postfix's answer for this key cannot be told. An error means that the server fails.
func (s *probedServer) Ask(key string) (copytable.Answer, error) {
	notFound := copytable.Answer{Status: copytable.NotFound}
	unknown := copytable.Answer{Status: copytable.Unknown}
	if !s.domains.allows([]byte(key)) {
		return notFound, nil
	}
	value, err := s.formattedValue(key)
	switch {
	case errors.Is(err, errKeyFails):
		return unknown, nil
	case err != nil:
		return copytable.Answer{}, err
	case value == "":
		return notFound, nil
	}

	// The tables in the setting "domain" come last, because each question to one starts a process.
	isAllowed, isKnown := s.isAllowedByTables(key)
	switch {
	case !isKnown:
		return unknown, nil
	case !isAllowed:
		return notFound, nil
	default:
		return copytable.Answer{Status: copytable.Found, Value: value}, nil
	}
}

// formattedValue returns the result of a lookup, or "" if there is none.
func (s *probedServer) formattedValue(key string) (string, error) {
	values, err := s.table.values(key)
	if err != nil {
		return "", err
	}
	var formatted [][]byte
	for _, value := range values {
		if value == "" {
			continue
		}
		expanded, err := expand(s.file.resultFormat(), key, value)
		if err != nil {
			return "", err
		}
		if expanded != nil {
			formatted = append(formatted, expanded)
		}
	}
	if limit, _ := strconv.Atoi(s.file.settings["expansion_limit"]); limit > 0 && len(formatted) > limit {
		return "", errKeyFails
	}
	return string(bytes.Join(formatted, []byte(","))), nil
}

// isAllowedByTables reports whether the setting "domain" admits a key once its tables are consulted. That is not known for an invented
// domain, which stands for all others, nor if a table cannot be read.
func (s *probedServer) isAllowedByTables(key string) (isAllowed, isKnown bool) {
	if !s.domains.hasTables() {
		return true, true
	}
	local, domain := splitAddress(key)
	if local == "" || domain == "" {
		return false, true
	}
	if verdict, isCached := s.verdicts[domain]; isCached || probing.IsInvented(domain) {
		return verdict, isCached
	}

	// The first match in the list decides. If the list names the domain, only the tables before that name can match first. Without any
	// match, the zero value denies the domain.
	match, isNamed := s.domains.names[domain]
	for i, element := range s.domains.tables {
		if isNamed && i >= match.tablesBefore {
			break
		}
		isListed, err := s.hasDomain(element.table, domain)
		if err != nil {
			return false, false
		}
		if isListed {
			match = element
			break
		}
	}
	s.verdicts[domain] = match.allow
	return match.allow, true
}
