package usage

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
)

// This file has the results of a scan. A table can appear in several parameters, and need a different replacement in each. Here,
// hash:/etc/postfix/nets is one Found with two Uses:
//
//	smtpd_client_restrictions = check_client_access hash:/etc/postfix/nets   can become proxy:raft:nets
//	mynetworks = hash:/etc/postfix/nets                                      requires a mirror

// Tables is the result of a scan, in the order of each table's first parameter.
type Tables []*Found

// Named returns the table with a type:name, or nil.
func (tables Tables) Named(name string) *Found {
	for _, t := range tables {
		if t.Name.String() == name {
			return t
		}
	}
	return nil
}

// SortedNames returns the type:name of each table, in lexical order.
func (tables Tables) SortedNames() []string {
	var names []string
	for _, t := range tables {
		names = append(names, t.Name.String())
	}
	slices.Sort(names)
	return names
}

// Found is a table that the configuration names.
type Found struct {
	Name dict.Name // expanded, and without "proxy:"
	Uses []*Use    // at least one
}

// Matches reports whether a word is the name of the table, or of a parameter that uses it. referrers is the result of Settings.Referrers.
func (t *Found) Matches(word string, referrers map[string][]*observe.Parameter) bool {
	if dict.TrimProxy(word) == t.Name.String() {
		return true
	}
	isParameter := func(parameter *observe.Parameter) bool { return word == parameter.String() || word == parameter.Name }
	return slices.ContainsFunc(t.Uses, func(u *Use) bool {
		return isParameter(u.Parameter) || slices.ContainsFunc(referrers[u.Parameter.Name], isParameter)
	})
}

// A Use is one occurrence of a table in the configuration. Its own fields say where that is.
type Use struct {
	Parameter *observe.Parameter
	Proxied   bool   // the name has "proxy:" before it
	Inside    string // the pipemap or unionmap that contains it, or empty

	// Word locates the name in the unexpanded value. It is nil if an expression yields the name, and StaysBecause is then set.
	// Its offsets are valid only until the parameter gets another value.
	Word *maincf.TableWord

	// ReadThrough has the parameters through which Postfix reads the use: its own, and those that refer to that by $name.
	ReadThrough []*observe.Parameter

	// Services are those whose daemons open the table for this use.
	Services []observe.Service

	Traits
	Decision
}

// Traits say what Postfix does with a table in one use. They follow from the parameters in Use.ReadThrough.
type Traits struct {
	IsCache            bool   // Postfix writes to it
	IsInAliasMaps      bool   // local(8) looks up aliases in it
	HasPasswords       bool   // its values are passwords
	SkipsSubstitutions bool   // Postfix skips its rules with $number
	Lookups            int    // the number of lookups per message, if they are many; see cost.Lookups
	Note               string // advice in case the table is migrated
}

// A Decision says what replaces a table in one use. A scan makes it, and a plan may revise it once it has read the table. An outcome is
// stored as its reason, which the operator sees. The first line that applies counts:
//
//	StaysBecause is set       the parameter keeps the table
//	MirrorBecause is empty    the parameter gets proxy:raft:NAME
//	MirrorFitsInOverride      the same, but one program gets the mirror, as with "local -o alias_maps=MIRROR" in master.cf
//	otherwise                 the parameter gets the mirror
type Decision struct {
	StaysBecause  string // why the table has to stay in this parameter
	Help          string // what the operator can do about StaysBecause
	MirrorBecause string // why some program reads a mirror here

	// RequiresMirror is true if some program cannot use proxy:raft: here, but could use a mirror. It states the need, so it is also true if
	// the table stays for lack of a mirror.
	RequiresMirror bool

	// MirrorFitsInOverride is true if each program that requires a mirror can get it through a setting of its own; see CanOverride.
	MirrorFitsInOverride bool

	// UpgradedName is empty after a scan. A plan sets it to the new name of a table that was migrated earlier.
	UpgradedName string
}

// ApprovalParam returns the parameter that must approve a proxied table for this use.
func (u *Use) ApprovalParam() string {
	if u.IsCache && (u.Word == nil || u.Word.Compound == nil) {
		return "proxy_write_maps"
	}
	return "proxy_read_maps"
}

// NamesMirror reports whether the parameter itself gets the mirror instead of proxy:raft:.
func (u *Use) NamesMirror() bool {
	return u.IsMirrored() && !u.MirrorFitsInOverride
}

// IsMirrored reports whether some program reads a mirror for this use.
func (u *Use) IsMirrored() bool {
	return u.MirrorBecause != ""
}

// IsInExpression reports whether the name of the table results from an expression such as ${stress?...}, and so cannot be edited.
func (u *Use) IsInExpression() bool {
	return u.Word == nil
}

// SyntaxObstacle returns why the syntax of its parameter keeps a use from being replaced, and what the operator can do about that. Both
// are empty if it can be replaced.
func (u *Use) SyntaxObstacle() (why, help string) {
	switch {
	case u.Parameter.Service != "" && strings.ContainsAny(observe.WithCommas(u.Parameter.Raw), " \t"):
		return "postconf cannot change a value with white space in master.cf", "put the value into a parameter of main.cf, and refer to that"
	case u.IsInExpression():
		return "named by an expression with $ that postraft cannot analyze", "write the name of the table without the expression"
	case u.Word.Compound != nil && u.Word.Compound.Proxied:
		return "inside a table that is proxied as a whole, which proxymap(8) assembles",
			"write proxy: before the tables inside, and not before " + u.Inside
	default:
		return "", ""
	}
}

// ReplacedBy returns the entry for the migration's record which says that a raft table has replaced this use. The use must not be in an
// expression, because no raft table can replace it there.
func (u *Use) ReplacedBy(raftTable string) migration.Replacement {
	return migration.Replacement{
		Parameter: u.Parameter.String(),
		Original:  u.Parameter.Raw[u.Word.From:u.Word.To],
		RaftTable: raftTable,
	}
}
