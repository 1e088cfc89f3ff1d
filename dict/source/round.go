package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// This file reads the sources of a round, and deals with its failures. There are two kinds:
//
//   - A table fails, for example because its query is wrong. That becomes the outcome of its member, and the round continues.
//   - The connection fails. The functions here return that as an error, all outcomes are discarded, and the next host is tried.

// stepPatience is how long the server may send nothing for one table while others are waiting.
const stepPatience = 30 * time.Second

// errAllFailed makes a round try the next host, although the connection works.
var errAllFailed = errors.New("no table can be read")

// A roundRun holds the state of Reader.Read.
type roundRun struct {
	Round
	known   *readerState
	members []*member
	dialer  *file // has the common login, and opens the connection; nil if no member has usable settings

	// These belong to the attempt on one host.
	conn       *connection
	limits     accountLimits
	lostDuring *member // the one during whose step the connection was lost

	attempts   int
	statements int
	busy       time.Duration
}

// A member is a table of a round.
type member struct {
	RoundTable
	file  *file
	query copyfill.Query // of a copy

	outcome Outcome
	isDone  bool // the outcome is a success; without this or an error, the round has not reached the member
}

func newRound(request Round, pool *Pool, known *readerState) *roundRun {
	r := &roundRun{Round: request, known: known}
	for _, table := range request.Tables {
		m := &member{RoundTable: table}
		r.members = append(r.members, m)
		if err := m.open(); err != nil {
			m.outcome.Err = err
			continue
		}
		if r.dialer == nil {
			r.dialer = newFile(m.file.login)
			r.dialer.pool = pool
		}
		if !m.file.login.equal(r.dialer.login) {
			m.outcome.Err = errors.New("its login has just changed")
		}
		m.file.pool = pool
		m.file.received = r.dialer.received
	}
	return r
}

func (m *member) open() (err error) {
	if !m.Source.IsFallback() {
		m.file, err = m.Source.openForReading(m.Type)
		return err
	}
	m.file, m.query, err = m.Source.openFallback()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	m.file.memory = m.Source.Memory

	// The definition stays the same, so that relays which know other uses of the table can still share the copy.
	m.query.HasSecretValues = m.query.HasSecretValues || m.Source.HasSecretValues
	return nil
}

// discardOutcome forgets what a failed attempt has found out. The Reader may already have recorded its rows as seen, so a copy must be
// updated even if the next attempt finds the same.
func (m *member) discardOutcome() {
	m.IsEdited = true
	m.outcome = Outcome{}
	m.isDone = false
}

// fitsSnapshot reports whether a member can share a read-only transaction. A source with a procedure or a variable cannot.
func (m *member) fitsSnapshot() bool {
	return m.Source.IsFallback() || m.file.kind == kindLDAP || queryshape.IsPlain(escapePercent(m.file.settings["dump_query"]), m.file.dialect())
}

// escapePercent turns a query without placeholders into the form of Postfix's queries.
func escapePercent(query string) string {
	return strings.ReplaceAll(query, "%", "%%")
}

// run sets the outcomes of the members. An error means that the database has failed.
func (r *roundRun) run(ctx context.Context) error {
	var shared []*member
	for _, m := range r.members {
		if m.outcome.Err != nil {
			continue
		}
		if m.fitsSnapshot() {
			shared = append(shared, m)
			continue
		}
		r.finish(m, r.readSource(ctx, m))
		if errors.Is(m.outcome.Err, errUnreachable) || errors.Is(m.outcome.Err, ErrLoginRefused) {
			return m.outcome.Err
		}
	}

	err := r.readTogether(ctx, shared)
	suspect := r.lostDuring
	if err == nil || suspect == nil || len(shared) == 1 || ctx.Err() != nil {
		return err
	}

	// One table may hang, or break the connection, each time. The others get a second chance without it.
	suspect.outcome = Outcome{Err: err}
	return r.readTogether(ctx, slices.DeleteFunc(shared, func(m *member) bool { return m == suspect }))
}

// readTogether reads some members from one snapshot, on the first host where any of them can be read.
func (r *roundRun) readTogether(ctx context.Context, members []*member) error {
	if len(members) == 0 {
		return nil
	}
	r.lostDuring = nil
	var lastErr error // of the last host that has accepted a connection
	err := r.dialer.withSnapshot(ctx, func(ctx context.Context, conn *connection, limits accountLimits) error {
		r.conn = conn
		r.limits = limits
		lastErr = r.readSnapshot(ctx, members)
		return lastErr
	})
	if err == nil || errors.Is(lastErr, errAllFailed) {
		return nil // Each member has its outcome.
	}
	for _, m := range members {
		m.discardOutcome()
	}
	return r.dialer.hideSecrets(err)
}

// readSnapshot takes the steps of a round on one host.
func (r *roundRun) readSnapshot(ctx context.Context, members []*member) error {
	const beginAndEnd = 2
	r.statements += beginAndEnd
	r.attempts++
	r.lostDuring = nil
	for _, m := range members {
		if r.attempts > 1 {
			m.discardOutcome()
		}
		m.file.pinned = r.conn
	}

	var fallbacks []*member
	for _, m := range members {
		if m.Source.IsFallback() {
			fallbacks = append(fallbacks, m)
			continue
		}
		if err := r.step(ctx, m, func(ctx context.Context) error { return r.readSource(ctx, m) }); err != nil {
			return err
		}
	}
	if err := r.updateFallbacks(ctx, fallbacks); err != nil {
		return err
	}

	failures := 0
	for _, m := range members {
		r.finish(m, m.outcome.Err)
		if !m.isDone {
			failures++
			r.conn.maxAge = maxFailedConnectionAge
		}
	}
	if failures == len(members) {
		return errAllFailed
	}
	return nil
}

// step does a part of the work for a member, unless that has failed already. A failure becomes the member's outcome. step returns it only
// if the connection is lost, because that ends the snapshot for all.
func (r *roundRun) step(ctx context.Context, m *member, work func(context.Context) error) error {
	if m.outcome.Err != nil {
		return nil
	}
	limited := ctx
	if len(r.members) > 1 {
		var stop func()
		limited, stop = r.dialer.cancelWhenIdle(ctx, stepPatience)
		defer stop()
	}
	err := work(limited)
	if err == nil {
		return nil
	}
	if limited.Err() != nil {
		err = context.Cause(limited)
	}
	if limited.Err() != nil || !r.conn.answers(ctx) {
		r.lostDuring = m
		return err
	}
	m.outcome = Outcome{Err: fmt.Errorf("%s: %w", r.conn.address(), err)}
	return nil
}

// finish completes the outcome of a member.
func (r *roundRun) finish(m *member, err error) {
	if err != nil {
		m.file.secrets = append(m.file.secrets, r.dialer.secrets...)
		m.outcome = Outcome{Err: m.file.hideSecrets(err)}
		return
	}
	m.isDone = true
	if m.outcome.Host == "" {
		m.outcome.Host = r.conn.address()
	}
}

func (r *roundRun) readSource(ctx context.Context, m *member) error {
	defer r.countStatement(time.Now())
	m.Rows.Store(0)
	reading, err := m.file.read(ctx, m.Rows, r.Find)
	if err != nil {
		return err
	}
	m.outcome = Outcome{Reading: reading, Host: reading.Host}
	return nil
}

// countStatement records a statement that was sent at the given time, and has just been answered.
func (r *roundRun) countStatement(sentAt time.Time) {
	r.statements++
	r.busy += time.Since(sentAt)
}

// idleStatements returns about how many statements a round takes if nothing has changed.
func (r *roundRun) idleStatements() int {
	return len(r.members) + 2
}

// sourceContents returns the sources that the round has read, by name.
func (r *roundRun) sourceContents() map[string]dict.Content {
	contents := map[string]dict.Content{}
	for _, m := range r.members {
		if m.outcome.Reading != nil {
			contents[m.Name] = m.outcome.Reading
		}
	}
	return contents
}

// checksumOf ignores the order of the values of a key, which some servers vary.
func checksumOf(content dict.Content) uint64 {
	var sum uint64
	for key, values := range content.All() {
		factor := xxh3.Hash(key) | 1
		for value := range bytes.SplitSeq(values, []byte(",")) {
			sum += factor * xxh3.Hash(value)
		}
	}
	return sum
}

// withSnapshot calls use within a snapshot of one host after the other, until it succeeds. An LDAP server has no snapshots.
func (f *file) withSnapshot(ctx context.Context, use func(context.Context, *connection, accountLimits) error) error {
	if f.kind == kindLDAP && strings.EqualFold(f.settings["bind"], "sasl") {
		return errSASL
	}
	return f.withConnection(ctx, func(ctx context.Context, conn *connection) (canRepeat bool, err error) {
		server, isSQL := conn.session.(sqlSession)
		if !isSQL {
			defer context.AfterFunc(ctx, conn.close)() // A search has no limit of its own.
			return true, use(ctx, conn, accountLimits{})
		}
		limits, err := server.begin(ctx)
		if err != nil {
			return true, fmt.Errorf("start a transaction: %w", err)
		}
		defer server.end(ctx)
		return true, use(ctx, conn, limits)
	})
}
