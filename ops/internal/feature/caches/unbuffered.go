package caches

// This file keeps a cache's short write deadline for the clients whose writes are not buffered, above all smtp(8) with
// smtp_sasl_auth_cache_name. It delivers no mail while it waits for a write.
//
// Such a client creates a missing table by opening it, with the same request as postmap(1). Only the relays' configuration can tell a cache
// from a table of aliases, whose writes may take as long as they need.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/proxy"
)

// Table implements proxy.Tables.
func (c *Caches) Table(name string) proxy.Table {
	node := tables.Node{Node: c.replica.node}
	return &unbufferedTable{Table: node.ProxymapTable(name), name: name, caches: c}
}

// An unbufferedTable is the handle of any raft table. It differs from the embedded one only for a cache that does not exist yet.
type unbufferedTable struct {
	*tables.Table
	name   string
	caches *Caches
}

// WriteWithin implements proxy.Table.
func (t *unbufferedTable) WriteWithin() time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), dict.CacheWriteDeadline)
	defer cancel()
	if t.isMissingCache(ctx) {
		return t.caches.replica.node.WriteWithin(dict.CacheWriteDeadline)
	}
	return t.Table.WriteWithin()
}

// Create implements proxy.Table.
func (t *unbufferedTable) Create(ctx context.Context) error {
	if !t.isMissingCache(ctx) {
		return t.Table.Create(ctx)
	}
	create := &fsm.Create{Table: t.name, Type: dict.TypeHash, Settings: dict.Settings{WriteDeadline: dict.CacheWriteDeadline}}
	if _, err := t.caches.forwarder.apply(ctx, create); err != nil && !errors.Is(err, fsm.ErrExists) {
		return fmt.Errorf("create table %s: %w", t.name, err)
	}
	return nil
}

// isMissingCache reports whether the table does not exist, and the relays use it only as the cache of a daemon.
func (t *unbufferedTable) isMissingCache(ctx context.Context) bool {
	if _, exists := t.caches.replica.node.FSM().State().Table(t.name); exists {
		return false
	}
	return t.caches.useOf(ctx, t.name) == tables.CacheUse
}
