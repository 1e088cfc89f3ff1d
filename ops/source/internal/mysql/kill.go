package mysql

// The server notices that a client has gone only when it next sends something. A query that sorts or waits may thus run on until its time
// limit, beside the reader's next attempt. The protocol cannot cancel a statement, so the reader logs in again and kills it.

import (
	"context"
	"fmt"
	"strconv"
	"time"

	gomysql "github.com/go-sql-driver/mysql"

	"postraft/ops/source/internal/sqltable"
)

// killTimeout limits the attempt to kill a statement. The server may well be hung.
const killTimeout = 2 * time.Second

// A thread identifies a session in the server's list of processes. The zero value means that it is not known.
type thread struct {
	id uint64

	// client is the address and port from which the session has come. Behind a load balancer, a new login may reach another server, where
	// the same id belongs to a session of Postfix.
	client string
}

func (s *session) ownThread(ctx context.Context) thread {
	values, err := s.Values(ctx, "SELECT ID, HOST FROM information_schema.PROCESSLIST WHERE ID = CONNECTION_ID()")
	if err != nil || len(values) != 2 {
		return thread{}
	}
	id, err := strconv.ParseUint(values[0], 10, 64)
	if err != nil {
		return thread{}
	}
	return thread{id: id, client: values[1]}
}

// kill ends the thread, which needs no privilege for the same account. After a failure, the session's time limit still ends its statement.
func (t thread) kill(config *gomysql.Config) {
	if t.id == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), killTimeout)
	defer cancel()
	killer, err := logIn(ctx, config)
	if err != nil {
		return
	}
	defer killer.close()

	var count int
	query := fmt.Sprintf("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE ID = %d AND HOST = %s", t.id, sqltable.QuoteWords(t.client))
	if err := killer.conn.QueryRowContext(ctx, query).Scan(&count); err != nil || count == 0 {
		return
	}
	_, _ = killer.conn.ExecContext(ctx, fmt.Sprintf("KILL %d", t.id))
}
