package conn

// The file of a table may list several hosts with the same data. This file finds one that answers.
//
// A host may also accept the login and then never answer a query. Such a host counts as hung once it has sent nothing for a while, but only
// if another one is left to try. The last host gets all the time that the caller allows, so a query that is slow everywhere completes.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/source/internal/dberr"
)

var errHung = errors.New("the server has stopped answering")

// A UseFunc does some work on one connection. After an error it may be called again for another host, so it must start afresh each time.
type UseFunc func(ctx context.Context, connection *Connection) error

// Use calls use for one host of a table after the other, until it succeeds. Otherwise it returns the errors of all hosts.
func (p *Pool) Use(ctx context.Context, table Table, use UseFunc) error {
	hosts := p.beginReading(table)
	if len(hosts) == 0 {
		return errors.New("the list of hosts names no server")
	}

	var failures error
	for i, host := range hosts {
		useHost := use
		if hasSuccessor := i < len(hosts)-1; hasSuccessor {
			useHost = p.unlessHung(use)
		}
		err := p.useHost(ctx, table, host, useHost)
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, err)

		wouldLockAccount := errors.Is(err, dberr.ErrLoginRefused) && table.Driver.Traits().SharesFailedLogins
		if wouldLockAccount || ctx.Err() != nil {
			break
		}
	}
	return failures
}

// useHost calls use with a connection to one host, and then returns the connection to the pool.
func (p *Pool) useHost(ctx context.Context, table Table, host string, use UseFunc) error {
	connection, err := p.connectionTo(ctx, table, host)
	if err != nil {
		if ctx.Err() == nil {
			p.markDown(host)
		}
		return err
	}

	start := time.Now()
	err = use(ctx, connection)
	if errors.Is(err, errHung) {
		connection.Close()
		p.markHung(host)
		return fmt.Errorf("%s: %w", connection.Address(), err)
	}
	defer p.put(connection)
	if err != nil {
		connection.NoteFailure()
		return connection.LoginNotes.HidePasswords(fmt.Errorf("%s: %w", connection.Address(), err))
	}
	p.recordSuccess(host, time.Since(start))
	return nil
}

// connectionTo returns the idle connection to a host if that still works, and otherwise a new one. The server may have moved or
// restarted, or a firewall may have forgotten the connection.
func (p *Pool) connectionTo(ctx context.Context, table Table, host string) (*Connection, error) {
	if connection := p.take(host); connection != nil {
		if !connection.hasMoved(ctx) && connection.Answers(ctx) {
			return connection, nil
		}
		connection.Close()
	}
	return p.connectUnlessRefused(ctx, table, host)
}

// unlessHung returns a function like use, which fails with errHung if the host sends nothing for a whole period of the pool's patience.
func (p *Pool) unlessHung(use UseFunc) UseFunc {
	return func(ctx context.Context, connection *Connection) error {
		ctx, cancel := context.WithCancelCause(ctx)
		var watching sync.WaitGroup
		watching.Go(func() {
			if awaitSilence(ctx, connection, p.patience()) {
				cancel(errHung)
			}
		})
		err := use(ctx, connection)
		cancel(nil)
		watching.Wait()

		if err != nil && errors.Is(context.Cause(ctx), errHung) {
			return errHung
		}
		return err
	}
}

// awaitSilence returns true once a connection has received nothing for a period, or false when ctx ends.
func awaitSilence(ctx context.Context, connection *Connection, period time.Duration) bool {
	for {
		before := connection.Received.Load()
		if !wait.Sleep(ctx, period) {
			return false
		}
		if connection.Received.Load() == before {
			return true
		}
	}
}
