package reader

// This file looks up one key in an SQL or LDAP table as Postfix does, so that a fallback copy can store the answer. The driver supplies the
// raw values. The settings that all kinds of table have are applied here:
//
//	domain           only addresses in these domains are looked up; the list has names, and tables such as hash:/etc/postfix/domains
//	result_format    formats each value, and the results are joined with commas
//	expansion_limit  more values than this make the lookup fail

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"strconv"
	"time"

	"postraft/dict/fallback/copytable"
	"postraft/dict/mailaddr"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/tablecf"
)

// A copyServer implements copyfill.Server for one update of one copy.
type copyServer struct {
	ctx     context.Context // of that update, whose interface has none
	attempt *attempt
	task    *task
	reader  conn.TableReader
	format  tablecf.Format
	domains *tablecf.Domains

	knownRows map[string]*copyfill.Rows // the tables of the copy as the update knows them, by name

	budget         *lookupBudget
	preparingSince time.Time // zero after the first call of HasBudget
}

func newCopyServer(ctx context.Context, a *attempt, t *task, budget *lookupBudget) (*copyServer, error) {
	domains, err := tablecf.ParseDomains(t.File)
	if err != nil {
		return nil, err
	}
	s := &copyServer{
		ctx:            ctx,
		attempt:        a,
		task:           t,
		reader:         a.connection.Table(t.work(a.connection)),
		format:         t.Format(),
		domains:        domains,
		knownRows:      map[string]*copyfill.Rows{},
		budget:         budget,
		preparingSince: time.Now(),
	}
	for _, use := range t.query.Plan.Uses {
		s.knownRows[use.Table] = a.rows[use.Table].snapshot
	}
	return s, nil
}

// HasBudget implements copyfill.Server. Listing the keys of a large site takes a while in every round. The budget grows by that time, so
// that at least half of a round makes progress.
func (s *copyServer) HasBudget() bool {
	if !s.preparingSince.IsZero() {
		s.budget.extend(time.Since(s.preparingSince))
		s.preparingSince = time.Time{}
	}
	return s.budget.hasRemaining()
}

// Ask implements copyfill.Server. The answer is Unknown if Postfix's answer for this key cannot be told. An error means that the server fails.
func (s *copyServer) Ask(key string, noteRows func(map[string]*copyfill.Rows)) (copytable.Answer, error) {
	notFound := copytable.Answer{Status: copytable.NotFound}
	unknown := copytable.Answer{Status: copytable.Unknown}
	if !s.domains.MayAllow([]byte(key)) {
		return notFound, nil
	}
	value, err := s.lookUp(key, noteRows)
	switch {
	case errors.Is(err, conn.ErrKeyFails):
		return unknown, nil
	case err != nil:
		return copytable.Answer{}, err
	case value == "":
		return notFound, nil
	}

	// The tables in the setting "domain" come last, because each question to one starts a process.
	if s.domains.HasTables() {
		if !s.resolveDomain(key) {
			return unknown, nil
		}
		if !s.domains.Allows([]byte(key)) {
			return notFound, nil
		}
	}
	return copytable.Answer{Status: copytable.Found, Value: value}, nil
}

// lookUp returns the formatted result for a key, or "" if there is none.
func (s *copyServer) lookUp(key string, noteRows func(map[string]*copyfill.Rows)) (string, error) {
	var values []string
	err := s.attempt.transaction.use(s.ctx, func(serial int) error {
		if err := s.refreshRows(serial, noteRows); err != nil {
			return err
		}
		start := time.Now()
		err := s.attempt.query(s.ctx, func(ctx context.Context) (err error) {
			values, err = s.reader.Values(ctx, s.task.query.Shape, key)
			return err
		})
		s.budget.spend(cost{time: time.Since(start), statements: 1})
		return err
	})
	if err != nil {
		return "", err
	}
	return s.formatValues(key, values)
}

// refreshRows passes the tables of the copy to noteRows if the transaction with the given serial shows other rows than the update knows.
func (s *copyServer) refreshRows(serial int, noteRows func(map[string]*copyfill.Rows)) error {
	hasChanged := false
	for name, known := range s.knownRows {
		rows := s.attempt.rows[name]
		if err := s.attempt.refreshTable(s.ctx, s.task, rows, serial); err != nil {
			return err
		}
		if rows.latest != known {
			s.knownRows[name] = rows.latest
			hasChanged = true
		}
	}
	if hasChanged {
		noteRows(maps.Clone(s.knownRows))
	}
	return nil
}

func (s *copyServer) formatValues(key string, values []string) (string, error) {
	var formatted [][]byte
	for _, value := range values {
		if value == "" {
			continue
		}
		expanded, err := s.format.Apply(key, value)
		if err != nil {
			return "", err
		}
		if expanded != nil {
			formatted = append(formatted, expanded)
		}
	}
	limit, _ := strconv.Atoi(s.task.File.Get("expansion_limit")) // The default is no limit.
	if limit > 0 && len(formatted) > limit {
		return "", conn.ErrKeyFails
	}
	return string(bytes.Join(formatted, []byte(","))), nil
}

// resolveDomain consults the tables in the setting "domain" for a key, and reports whether they have given a verdict. There is none if a
// table cannot be read, nor for an invented domain, which stands for all those that occur in no row.
func (s *copyServer) resolveDomain(key string) bool {
	local, domain := mailaddr.Split(key)
	if local == "" || domain == "" {
		return true // No table can allow such a key.
	}
	if copyfill.IsInvented(domain) {
		return false
	}
	start := time.Now()
	err := s.domains.Resolve(s.ctx, s.attempt.request.Find, []string{domain})
	s.budget.spend(cost{time: time.Since(start)})
	return err == nil
}
