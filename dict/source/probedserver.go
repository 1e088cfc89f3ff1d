package source

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"strconv"
	"time"

	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/copytable"
	"postraft/dict/internal/database/queryshape"
)

// This file looks up one key in an SQL or LDAP table as Postfix does, in order to store the answer in a fallback copy. It applies the
// settings that both kinds of table have in common:
//
//	domain           only addresses in these domains are looked up; the list has names, and tables such as hash:/etc/postfix/domains
//	result_format    formats each value, and the results are joined with commas
//	expansion_limit  more values than this make the lookup fail

// errKeyFails means that the server works, but that Postfix gets an error for one key.
var errKeyFails = errors.New("the lookup of a key fails")

// A serverTable has what a fallback copy needs from one kind of server. It serves one step of a round.
type serverTable interface {
	// plan finds out which rows the query uses.
	plan() (queryshape.Plan, error)

	// readRows passes each row of one of the plan's tables to add. doubt says why rows may be missing, and is empty if none are.
	readRows(table string, columns []string, add func(cells iter.Seq2[int, []byte]) error) (doubt string, err error)

	// patternDoubt returns a doubt if the query matches keys against patterns, and the rows have any.
	patternDoubt(plan queryshape.Plan, tables map[string]*copyfill.Rows) (string, error)

	// values returns the raw values of a key. The error may be errKeyFails.
	values(key string) ([]string, error)
}

// serverTable returns the table of a file on a connection that is in a snapshot.
func (f *file) serverTable(ctx context.Context, conn *connection, shape queryshape.Shape, state *fallbackState) serverTable {
	if directory, isLDAP := conn.session.(ldapSession); isLDAP {
		return &ldapTable{conn: &ldapConn{file: f, conn: directory.conn}, shape: shape, state: state}
	}
	return &sqlTable{ctx: ctx, file: f, session: conn.session.(sqlSession), shape: shape}
}

// A probedServer implements copyfill.Server.
type probedServer struct {
	table   serverTable
	file    *file
	domains *domainList

	hasDomain func(table, domain string) (bool, error) // looks a domain up in a Postfix table
	verdicts  map[string]bool                          // the results of isAllowedByTables, by domain

	countStatement func(sentAt time.Time)
	budget         *lookupBudget
	preparingSince time.Time // until the first call of HasBudget; see lookupTime
}

func newProbedServer(f *file, table serverTable, hasDomain func(table, domain string) (bool, error), count func(time.Time)) *probedServer {
	return &probedServer{
		table:          table,
		file:           f,
		domains:        f.newDomainList(),
		hasDomain:      hasDomain,
		verdicts:       map[string]bool{},
		countStatement: count,
		budget:         &lookupBudget{},
		preparingSince: time.Now(),
	}
}

// HasBudget implements copyfill.Server.
func (s *probedServer) HasBudget() bool {
	if !s.preparingSince.IsZero() {
		s.budget.extend(time.Since(s.preparingSince))
		s.preparingSince = time.Time{}
	}
	return s.budget.isLeft()
}

// Ask implements copyfill.Server. The answer is Unknown if Postfix's answer for this key cannot be told. An error means that the server fails.
func (s *probedServer) Ask(key string) (copytable.Answer, error) {
	notFound := copytable.Answer{Status: copytable.NotFound}
	unknown := copytable.Answer{Status: copytable.Unknown}
	if !s.domains.allows([]byte(key)) {
		return notFound, nil
	}
	start := time.Now()
	defer func() { s.budget.subtract(cost{time: time.Since(start), statements: 1}) }()
	value, err := s.formattedValue(key)
	s.countStatement(start)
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
	if verdict, isCached := s.verdicts[domain]; isCached || copyfill.IsInvented(domain) {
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
