package proxy

// This file keeps the released names of what has moved to package postcmd, or has been replaced.

import (
	"context"
	"io"
	"iter"
	"time"

	"postraft/dict"
	"postraft/proxy/postcmd"
)

// Instance has moved.
//
// Deprecated: Use postcmd.Instance.
type Instance = postcmd.Instance

// Postfix has moved.
//
// Deprecated: Use postcmd.Postfix.
type Postfix = postcmd.Postfix

// Query has moved.
//
// Deprecated: Use postcmd.Query.
type Query = postcmd.Query

// QueryResult has moved.
//
// Deprecated: Use postcmd.QueryResult.
type QueryResult = postcmd.QueryResult

// AskDatabaseType has moved.
//
// Deprecated: Use postcmd.AskDatabaseType.
func AskDatabaseType(ctx context.Context, configDir string, table dict.Name) (string, error) {
	return postcmd.AskDatabaseType(ctx, configDir, table)
}

// AskDefaults has moved.
//
// Deprecated: Use postcmd.AskDefaults.
func AskDefaults(ctx context.Context, command string) (map[string]string, error) {
	return postcmd.AskDefaults(ctx, command)
}

// AskPostfix has moved.
//
// Deprecated: Use postcmd.AskPostfix.
func AskPostfix(ctx context.Context, command, configDir string, overrides []string) (postcmd.Instance, error) {
	return postcmd.AskPostfix(ctx, command, configDir, overrides)
}

// AtLeast has moved.
//
// Deprecated: Use postcmd.AtLeast.
func AtLeast(version string, major, minor int) bool {
	return postcmd.AtLeast(version, major, minor)
}

// CommandError has moved.
//
// Deprecated: Use postcmd.CommandError.
func CommandError(command, said string, err error) error {
	return postcmd.CommandError(command, said, err)
}

// Commands has moved.
//
// Deprecated: Use postcmd.Commands.
func Commands(configDir string) postcmd.Postfix {
	return postcmd.Commands(configDir)
}

// FoundNothing has moved.
//
// Deprecated: Use postcmd.FoundNothing.
func FoundNothing(said string, err error) bool {
	return postcmd.FoundNothing(said, err)
}

// NewInstance has moved.
//
// Deprecated: Use postcmd.NewInstance.
func NewInstance(value func(parameter string) string) postcmd.Instance {
	return postcmd.NewInstance(value)
}

// ParsePostconf has moved.
//
// Deprecated: Use postcmd.ParsePostconf.
func ParsePostconf(output string) iter.Seq2[string, string] {
	return postcmd.ParsePostconf(output)
}

// Postconf has moved.
//
// Deprecated: Use postcmd.Postconf.
func Postconf(ctx context.Context, configDir string, args ...string) (map[string]string, error) {
	return postcmd.Postconf(ctx, configDir, args...)
}

// PostfixCommand has moved.
//
// Deprecated: Use postcmd.PostfixCommand.
func PostfixCommand(name string) string {
	return postcmd.PostfixCommand(name)
}

// RunPostfix has moved.
//
// Deprecated: Use postcmd.RunPostfix.
func RunPostfix(ctx context.Context, configDir, command string, in io.Reader, out io.Writer, args ...string) (said string, err error) {
	return postcmd.RunPostfix(ctx, configDir, command, in, out, args...)
}

// Postmap looks up a key with postmap(1).
//
// Deprecated: Use postcmd.Postfix.Lookup.
func Postmap(ctx context.Context, configDir, table, key string) (value string, found bool, err error) {
	return postcmd.Commands(configDir).Lookup(ctx, table, key)
}

// UnconfirmedTables returns the raft tables that have just had a miss in place of their originals, and since when those fail.
//
// Deprecated: Use [Server.UseOf].
func (s *Server) UnconfirmedTables() map[string]time.Time {
	failingSince := map[string]time.Time{}
	for raftTable, original := range s.failover.Catalog.Originals() {
		if s.failover.HasJustMissed(raftTable) {
			failingSince[raftTable] = s.UseOf(original.StandIn(raftTable)).FailingSince
		}
	}
	return failingSince
}
