package service

import (
	"context"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
	"postraft/proxy/proxystats"
)

// Relays is what the service needs to know about Postfix; package site implements it. Its methods are called concurrently.
type Relays interface {
	// Usage returns what all relays do with the tables. It may wait briefly after a start, and is incomplete if ctx ends first.
	Usage(ctx context.Context) catalog.Usage

	// MarkPasswords records on all nodes that a table has received passwords from a backup, for the parameters that had used them.
	MarkPasswords(ctx context.Context, table string, parameters []string)

	// OtherUsersOf returns the sorted names of the other nodes whose Postfix uses a table.
	OtherUsersOf(table string) []string

	// UsesOfFile returns the uses in which the Postfix of a node reads a file, which is given by its path or as type:path.
	UsesOfFile(node, file string) []catalog.Use

	// Dependents returns the directories of this host's instances that need the agent, and whether it could read all instances.
	Dependents(ctx context.Context) (dirs []string, isComplete bool, err error)

	// LocalUses returns the uses that the instances of this host have for a table outside postraft.
	LocalUses(ctx context.Context, table string) ([]catalog.Use, error)

	// AllFoldUTF8 reports whether all relays are known to have smtputf8_enable = yes. It is false if no relay is known.
	AllFoldUTF8(ctx context.Context) bool
}

// noRelays is the Relays and the Usage of a cluster without Postfix.
type noRelays struct{}

func (n noRelays) Usage(context.Context) catalog.Usage                    { return n }
func (noRelays) MarkPasswords(context.Context, string, []string)          {}
func (noRelays) RelaysUsing(string) []string                              { return nil }
func (noRelays) OtherUsersOf(string) []string                             { return nil }
func (noRelays) UsesOfFile(string, string) []catalog.Use                  { return nil }
func (noRelays) Dependents(context.Context) ([]string, bool, error)       { return nil, false, nil }
func (noRelays) LocalUses(context.Context, string) ([]catalog.Use, error) { return nil, nil }
func (noRelays) AllFoldUTF8(context.Context) bool                         { return false }
func (noRelays) Uses(string) []catalog.Use                                { return nil }
func (noRelays) PasswordMark(string) catalog.PasswordMark                 { return catalog.PasswordMark{} }
func (noRelays) HasLocalAliasesIn(string) bool                            { return false }
func (noRelays) LacksPostfix() bool                                       { return true }

// AllRelaysFoldUTF8 is Relays.AllFoldUTF8.
func (s *Service) AllRelaysFoldUTF8(ctx context.Context) bool {
	return s.config.Relays.AllFoldUTF8(ctx)
}

// UsedBy names the Postfix instances that depend on this agent, so that nobody removes the node from under them.
//
// The configuration decides, because an idle relay makes no lookups, and one that was just migrated back has made some. Only where
// the agent cannot read the configuration, as in a container, do the lookups of the last day count.
func (s *Session) UsedBy(ctx context.Context) ([]string, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return nil, err
	}
	users, isComplete, err := s.service.config.Relays.Dependents(ctx)
	if err != nil || isComplete {
		return users, err
	}
	for _, service := range s.service.config.Status().Proxymap.Services {
		if slices.ContainsFunc(service.Tables, wasUsedRecently) {
			users = append(users, "a client of the service "+service.Name)
		}
	}
	return users, nil
}

func wasUsedRecently(table proxystats.TableCounts) bool {
	return time.Since(table.Asked) < dict.Day
}
