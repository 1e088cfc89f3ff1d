package sourcesync

// This file finds the tables that share a database, so that a node can read them together. Two sources are in the same database if their
// files have the same login: the same hosts, account and password. An operator can edit a file at any time, so its login is read again
// before the table joins a sync.

import (
	"context"
	"slices"
	"strings"
)

// isInDatabase reports whether a source is on an SQL or LDAP server, as opposed to a command or another cluster.
func (o *trackedSource) isInDatabase() bool {
	return o.table.Source.IsServer() || o.table.Source.IsFallback()
}

// refreshLogin reads the login of a source again. If its file cannot be read, the last login remains.
func (s *Syncer) refreshLogin(ctx context.Context, src *trackedSource) {
	readLogin := func() (*string, error) {
		return new(src.table.Source.Login()), nil
	}
	login, err := runAbandonable(ctx, &s.reads, src.table.Table, readLogin)
	if err == nil {
		src.setLogin(*login)
	}
}

// tablesOf returns the sources in a database for which this node has the wanted role, sorted by table. It includes the slow ones.
func (c *Coordinator) tablesOf(ctx context.Context, database *databaseReader, wanted role) []*trackedSource {
	var found []*trackedSource
	for src, assigned := range c.rolesBySource() {
		if assigned != wanted || !src.isInDatabase() || src.currentLogin() != database.login {
			continue
		}
		c.syncer.refreshLogin(ctx, src) // An edit of its file may have moved the source to another database.
		if src.currentLogin() == database.login {
			found = append(found, src)
		}
	}
	slices.SortFunc(found, func(a, b *trackedSource) int { return strings.Compare(a.table.Table, b.table.Table) })
	return found
}
