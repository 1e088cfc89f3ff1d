package plan

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/catalog"
)

// A fallback copy can answer only the lookups that pass through proxymap(8). So this file decides which uses of an SQL or LDAP table get
// the prefix "proxy:":
//
//	before:  virtual_alias_maps = mysql:/etc/postfix/alias.cf
//	after:   virtual_alias_maps = proxy:mysql:/etc/postfix/alias.cf
//
// The prefix is added only if every program that reads the parameter keeps working. Otherwise the operator is told what is in the way.
// The edits themselves are in prefixedits.go.

// usesOfFallback returns the uses of a table that a fallback copy can serve, because they have "proxy:" or can get it. For each use that
// lacks only the prefix, obstacles has a note for the operator.
func (p *Plan) usesOfFallback(t *Table) (uses []*Use, obstacles []string) {
	for _, u := range t.Uses {
		if !p.needsFallback(t, u) {
			continue
		}
		if hasProxyPrefix(t, u) {
			uses = append(uses, u)
		} else if why := p.prefixObstacle(t, u); why != "" {
			obstacles = append(obstacles, fmt.Sprintf("no fallback copy in %s: %s", u.Parameter, why))
		} else {
			uses = append(uses, u)
		}
	}
	return uses, obstacles
}

// needsFallback reports whether Postfix will still query the server for a use after the migration, in lookups that "proxy:" would lead
// to a fallback copy.
func (p *Plan) needsFallback(t *Table, u *Use) bool {
	isReplaced := t.RaftTable != "" && u.StaysBecause == ""
	// Postfix's own proxymap(8) opens the members of proxy:unionmap:{...}, so their lookups never reach the copy.
	isInProxiedCompound := u.Word != nil && u.Word.Compound != nil && u.Word.Compound.Proxied
	if isReplaced || isInProxiedCompound || u.IsCache {
		return false
	}
	return slices.ContainsFunc(u.ReadThrough, func(parameter *observe.Parameter) bool { return usesProxymap(parameter.Name) })
}

// usesProxymap reports whether some daemon honours "proxy:" in a parameter. virtual(8), for example, ignores it and opens the table itself.
func usesProxymap(param string) bool {
	programs := catalog.Named(param).Readers
	if len(programs) == 0 {
		return true // A parameter that the catalog lacks is assumed to be an ordinary one.
	}
	return slices.ContainsFunc(programs, func(program catalog.Reader) bool {
		return program.Proxy != catalog.RefusesProxy && !failsWithProxy(program)
	})
}

// failsWithProxy reports whether a program cannot open a table that has "proxy:".
func failsWithProxy(program catalog.Reader) bool {
	return program.Proxy == catalog.RunsAsCaller || program.Proxy == catalog.OpensTooEarly
}

// hasProxyPrefix reports whether a use has "proxy:" already, either as it is written or once its parameter is expanded.
func hasProxyPrefix(t *Table, u *Use) bool {
	return u.Proxied || (u.IsInExpression() && strings.Contains(u.Parameter.Expanded, "proxy:"+t.Name.String()))
}

// prefixObstacle returns the first reason why a use cannot get "proxy:", with the remedy. It returns "" if there is none.
func (p *Plan) prefixObstacle(t *Table, u *Use) string {
	if why, _ := u.SyntaxObstacle(); why != "" {
		return why + "; write proxy: before the table yourself, and repeat this command"
	}
	if program, fails := programFailingWithProxy(u); fails {
		return fmt.Sprintf("proxy: would break %s; if nobody needs that, write proxy:%s there, and repeat this command", program, t.Name)
	}
	if why := p.fileObstacle(t.Name); why != "" {
		return why
	}
	if why := u.ProxymapServiceObstacle(p.Settings); why != "" {
		return why
	}
	return t.chrootObstacle // tryServers has set it if the server may be out of reach for proxymap(8).
}

// fileObstacle returns why proxymap(8) cannot read the files of a table, with the remedy, or "". Other daemons open their tables as root,
// but that one has already dropped its privileges.
func (p *Plan) fileObstacle(table dict.Name) string {
	owner := p.mailOwner()
	for _, path := range append(load.DomainFiles(table), table.Map) {
		if isUnreadableFor(path, owner) {
			return fmt.Sprintf("proxymap(8) must open %s as the user %s; let that user's group read it, and repeat this command", path, owner)
		}
	}
	return ""
}

func (p *Plan) mailOwner() string {
	return cmp.Or(p.Settings.Value("mail_owner"), "postfix")
}

// programFailingWithProxy returns a program that "proxy:" would break in this use. A program is safe if it can be given a setting of its
// own without the prefix (overrides.go).
func programFailingWithProxy(u *Use) (program string, fails bool) {
	for _, readParameter := range u.ReadThrough { // These are u.Parameter, and those that refer to it by $name.
		programs := catalog.Named(readParameter.Name).Readers
		i := slices.IndexFunc(programs, failsWithProxy)
		if i >= 0 && !usage.CanOverride(readParameter, u.Parameter) {
			return programs[i].Program, true
		}
	}
	return "", false
}

// isUnreadableFor reports whether the mode of a file keeps an account from reading it.
func isUnreadableFor(path, name string) bool {
	return lacksPermission(name, path, othersMayRead)
}

// lacksPermission reports whether an existing file denies an account a permission, which is given as the bit for other users.
func lacksPermission(name, path string, permission os.FileMode) bool {
	account, err := user.Lookup(name)
	if err != nil {
		return false
	}
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	const groupShift = 3
	owner := info.Sys().(*syscall.Stat_t)
	isOwner := strconv.Itoa(int(owner.Uid)) == account.Uid
	hasAsGroup := strconv.Itoa(int(owner.Gid)) == account.Gid && info.Mode()&(permission<<groupShift) != 0
	return !isOwner && !hasAsGroup && info.Mode()&permission == 0
}

// GainsPrefix reports whether the plan puts "proxy:" before a table in some parameter.
func (p *Plan) GainsPrefix(t *Table) bool {
	return len(p.prefixedUses(t)) > 0
}

// prefixedUses returns the uses of a table to which the plan adds "proxy:".
func (p *Plan) prefixedUses(t *Table) []*Use {
	if t.Fallback == nil {
		return nil
	}
	uses, _ := p.usesOfFallback(t)
	return slices.DeleteFunc(uses, func(u *Use) bool { return u.Proxied || u.IsInExpression() })
}

// HasRecordedPrefix reports whether an earlier run has put "proxy:" before a table.
func (p *Plan) HasRecordedPrefix(t *Table) bool {
	return slices.ContainsFunc(p.Record.Prefixes, func(prefix migration.Prefix) bool { return prefix.Table == t.Name.String() })
}
