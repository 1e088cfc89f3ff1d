// Package auth says who a caller is and what it may do: tokens, the sessions of the console, rights, and the limits on requests.
package auth

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// This file makes all decisions about who may do what. Its errors are logged, so they never name a
// key.

// A Right is a permission that an operation requires.
type Right int

// The rights. The zero value is the most restrictive, so that an operation that names no right is
// closed to all tokens.
const (
	OperatorOnly   Right = iota // the cluster, snapshots and sources
	Authenticated               // any valid token; the operation filters its result
	ReadTable                   // read one table, or the caller's part of it
	WriteTable                  // change one table, or the caller's part of it
	WriteSomething              // change anything at all; the operation checks the tables
	ManageTokens                // list, create, edit and revoke tokens
	ManageTables                // create, configure, rename and drop one table, or any if none is named
)

// Rights are those of one caller on one node. They depend on the types and settings of its tables, and on what Postfix uses them for.
type Rights struct {
	Caller
	node   tables.Node
	usesOf UsesFunc
}

// RightsOf returns the rights of a caller.
func RightsOf(caller Caller, node tables.Node, usesOf UsesFunc) Rights {
	return Rights{Caller: caller, node: node, usesOf: usesOf}
}

// Require returns an error unless the caller has a right. table is only used for ReadTable,
// WriteTable and ManageTables.
//
// Every operation checks its own rights. A front end may call Require in addition, to reject a request
// before it has received the body.
func (r Rights) Require(right Right, table string) error {
	if r.HasAllRights() {
		return nil
	}
	token, ok := r.Token()
	if !ok {
		return errTokenMissing
	}

	switch right {
	case Authenticated:
		return nil
	case ReadTable:
		return r.requireRead(table)
	case WriteTable:
		return r.requireWrite(table)
	case WriteSomething:
		return r.RequireWriter()
	case ManageTokens:
		if token.Admin {
			return nil
		}
		return api.ReasonAdminOnly.Errorf("the token %s may not manage tokens", token.Name)
	case ManageTables:
		return r.requireManage(table)
	default:
		return api.ReasonOperatorOnly.Errorf("this operation is not available with a token")
	}
}

func (r Rights) requireRead(table string) error {
	if r.HidesPasswordsOf(table) {
		return Denied("the token %s has no access to table %s, which holds passwords", r.token.Name, table).
			Advise("use a token whose --table names it")
	}
	if !r.CanSeeTable(table) {
		return Denied("the token %s has no access to table %s", r.token.Name, table)
	}
	return nil
}

func (r Rights) requireWrite(table string) error {
	if err := r.requireRead(table); err != nil {
		return err
	}
	if err := r.RequireWriter(); err != nil {
		return err
	}
	if r.HasDomains() && r.node.SettingsOf(table).MaxEntries > 0 {
		return Denied("table %s has max-entries, so the token %s could evict keys of other domains", table, r.token.Name)
	}
	return nil
}

func (r Rights) requireManage(table string) error {
	if !r.token.Manage || r.HasDomains() {
		return api.ReasonManagerOnly.Errorf("the token %s may not create, configure or drop tables", r.token.Name)
	}
	if table == "" {
		return r.RequireWriter()
	}
	return r.requireWrite(table)
}

// RequireWriter returns an error unless the caller may change anything at all.
func (r Rights) RequireWriter() error {
	if err := r.Require(Authenticated, ""); err != nil {
		return err
	}
	if !r.HasAllRights() && !r.token.Write {
		return Denied("the token %s is read-only", r.token.Name)
	}
	return nil
}

// RequireKey returns an error unless the caller may read a key of a table. The key need not be folded.
func (r Rights) RequireKey(table string, key []byte) error {
	if err := r.Require(ReadTable, table); err != nil {
		return err
	}
	if !r.CanSeeKey(table, key) {
		return r.OtherDomainError()
	}
	return nil
}

// RequireReadable returns an error unless all names are valid and the caller may read those tables.
func (r Rights) RequireReadable(names ...string) error {
	if err := r.Require(Authenticated, ""); err != nil {
		return err
	}
	for _, name := range names {
		if err := dict.CheckTableName(name); err != nil {
			return err
		}
		if err := r.Require(ReadTable, name); err != nil {
			return err
		}
	}
	return nil
}

// CanSeeTable reports whether the caller may read a table, or a part of it.
func (r Rights) CanSeeTable(table string) bool {
	if r.HasAllRights() {
		return true
	}
	token, ok := r.Token()
	if !ok || dict.IsReserved(table) {
		return false
	}
	// A fallback copy has the names of all domains, and is no table of the operator's.
	if current, _ := r.node.FSM().State().Table(table); fallback.IsCopy(table, current.Item) {
		return false
	}
	// The rules of a pattern table belong to no domain.
	if r.HasDomains() && dict.IsPattern(r.node.TypeOf(table, "")) {
		return false
	}
	if len(token.Tables) == 0 {
		return !r.HidesPasswordsOf(table)
	}
	return slices.Contains(token.Tables, table)
}

// CanSeeKey reports whether the caller may read a key of a table. The key need not be folded.
func (r Rights) CanSeeKey(table string, key []byte) bool {
	if !r.CanSeeTable(table) {
		return false
	}
	if !r.HasDomains() {
		return true
	}
	return tables.InDomains(r.token.Domains, key, r.node.SettingsOf(table).NoUTF8)
}

// OtherDomainError returns the error for a key outside the caller's domains.
func (r Rights) OtherDomainError() error {
	return Denied("the token %s is restricted to keys of %s", r.token.Name, strings.Join(r.token.Domains, ", "))
}

// RequireWithinOwnRights returns an error if a token has a right that the caller lacks. The caller may not manage such a token.
func (r Rights) RequireWithinOwnRights(other api.Token) error {
	if r.HasAllRights() {
		return nil
	}
	own := r.token
	var limit string
	switch {
	case other.Write && !own.Write:
		limit = "is read-only"
	case other.Manage && !own.Manage:
		limit = "may not manage tables"
	case !isWithin(other.Tables, own.Tables):
		limit = "is restricted to the tables " + strings.Join(own.Tables, ", ")
	case !isWithin(other.Domains, own.Domains):
		limit = "is restricted to the domains " + strings.Join(own.Domains, ", ")
	default:
		return nil
	}
	return Denied("the token %s %s; the other token needs that restriction too", own.Name, limit)
}

// isWithin reports whether a token's list of tables or domains is at least as restrictive as another.
// An empty list allows everything.
func isWithin(list, allowed []string) bool {
	if len(allowed) == 0 {
		return true
	}
	if len(list) == 0 {
		return false
	}
	isForbidden := func(item string) bool { return !slices.Contains(allowed, item) }
	return !slices.ContainsFunc(list, isForbidden)
}

// Denied returns an error of the kind api.Denied.
func Denied(format string, args ...any) *api.Error {
	return api.Errorf(api.Denied, format, args...)
}
