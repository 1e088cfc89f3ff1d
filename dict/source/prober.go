package source

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/internal/probing"
)

// maxReported limits the keys that wait for the next reading. A relay reports a key again if it still differs.
const maxReported = 2000

// A Prober reads a source that IsFallback. Each reading is one round of package probing, which continues the work of the previous one. The
// zero value is ready to use, and it is safe for concurrent use.
type Prober struct {
	roundMu sync.Mutex // held during a round; guards prober
	prober  probing.Prober

	mu       sync.Mutex // guards the fields below
	reported []string
	progress ProberProgress
}

// A ProberProgress describes the last round that has succeeded.
type ProberProgress struct {
	Rounds       uint64        // the number of rounds
	IsFinished   bool          // the first pass is over
	Busy         time.Duration // how long the round has used the connection
	TotalBusy    time.Duration // the same for all rounds
	OldestAnswer time.Time     // zero if that is not known
}

// Progress returns the state after the last reading.
func (p *Prober) Progress() ProberProgress {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.progress
}

// Report makes the next reading look at keys for which the server has given another answer than the copy.
func (p *Prober) Report(keys []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reported = append(p.reported, keys[:min(len(keys), maxReported-len(p.reported))]...)
}

// Reset frees what the Prober knows. The next reading starts from the stored copy. Reset does nothing during a reading, which may hang.
func (p *Prober) Reset() {
	if !p.roundMu.TryLock() {
		return
	}
	defer p.roundMu.Unlock()
	p.prober = probing.Prober{}
}

func (p *Prober) takeReported() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	keys := p.reported
	p.reported = nil
	return keys
}

// Read returns the next version of a copy. stored has the entries of the present one, and is nil if there is none. find is as for
// Source.Read.
func (p *Prober) Read(ctx context.Context, from Source, stored iter.Seq2[[]byte, []byte], find Finder) (*Reading, error) {
	f, query, err := from.openFallback()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	// The definition stays the same, so that relays which know other uses of the table can still share the copy.
	query.HasSecretValues = query.HasSecretValues || from.HasSecretValues
	f.memory = from.Memory
	if from.Pool != nil {
		f.pool = from.Pool
	}

	p.roundMu.Lock()
	defer p.roundMu.Unlock()
	start := time.Now()
	round := probing.Round{Query: query, Stored: stored}
	err = f.withProbedServer(ctx, query, find, func(server probing.Server) error {
		round.Server = server
		round.Reported = p.takeReported() // They keep waiting while no host accepts a connection.
		return p.prober.Run(round)
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, f.hideSecrets(err)
	}
	p.recordRound(time.Since(start))

	entries, err := dict.LoadRowsWithin(f.memory, func(store addFunc) error {
		for key, value := range p.prober.Entries() {
			if err := store([]byte(key), []byte(value)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &Reading{Content: entries, Host: f.host}, nil
}

func (p *Prober) recordRound(busy time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.progress = ProberProgress{
		Rounds:       p.progress.Rounds + 1,
		IsFinished:   p.prober.IsFinished(),
		Busy:         busy,
		TotalBusy:    p.progress.TotalBusy + busy,
		OldestAnswer: p.prober.OldestAnswer(),
	}
}

// withProbedServer calls use with the first host that works. A round can always be repeated on the next one.
func (f *file) withProbedServer(ctx context.Context, query probing.Query, find Finder, use func(probing.Server) error) error {
	if f.kind == kindLDAP && strings.EqualFold(f.settings["bind"], "sasl") {
		return errSASL
	}
	return f.withSession(ctx, func(ctx context.Context, s session) (canRepeat bool, err error) {
		var table serverTable
		if directory, isLDAP := s.(ldapSession); isLDAP {
			defer context.AfterFunc(ctx, s.close)() // A search has no limit of its own.
			table = &ldapTable{conn: &ldapConn{file: f, conn: directory.conn}, shape: query.Shape}
		} else {
			table = &sqlTable{ctx: ctx, file: f, session: s.(sqlSession), shape: query.Shape}
		}
		findOne := func(table, domain string) (bool, error) {
			found, err := find(ctx, table, []string{domain})
			return slices.Contains(found, domain), err
		}
		return true, use(newProbedServer(f, table, findOne))
	})
}
