package usage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/cost"
)

// This file decides what can replace a table in one parameter. Postfix reads the table under that parameter, and under each that refers to
// it by $name. Those are the readers of the use. Here, the use in "mine" has the readers "mine" and "alias_maps":
//
//	mine = hash:/etc/aliases
//	alias_maps = $mine
//
// A replacement must suit all readers. It is proxy:raft:NAME if they all accept that. Otherwise it is a mirror, which is a local file
// that the agent keeps equal to the raft table. If that is not possible either, the table stays in this parameter.

// A refusal says why one reader of a use cannot have proxy:raft:NAME.
type refusal struct {
	reader *observe.Parameter
	policy policy
}

// applyPolicies completes a use from what its readers do with the table, and from what they accept in its place.
func (s Scanner) applyPolicies(settings *observe.Settings, u *Use, name dict.Name) {
	var refusals []refusal
	for _, reader := range u.ReadThrough {
		policy := s.policyIn(settings, cmp.Or(reader.Service, u.Parameter.Service), reader.Name)
		u.addTraits(reader, policy)
		u.Services = append(u.Services, servicesReading(settings, reader)...)
		if policy.staysBecause != "" {
			refusals = append(refusals, refusal{reader: reader, policy: policy})
		}
	}
	if why := u.ProxymapServiceObstacle(settings); why != "" && u.StaysBecause == "" {
		u.StaysBecause = why
		u.Help = "remove the option proxymap_service_name from that service in master.cf"
	}
	isIrreplaceable := u.StaysBecause != ""
	if !isIrreplaceable && len(refusals) > 0 {
		s.mirrorOrKeep(settings, u, name, refusals)
	}
}

// addTraits adds to a use what one of its readers does with the table. A use has a trait if any reader has it.
func (u *Use) addTraits(reader *observe.Parameter, policy policy) {
	u.SkipsSubstitutions = u.SkipsSubstitutions || catalog.Named(reader.Name).NoSubstitution
	u.IsCache = u.IsCache || policy.isCache
	u.HasPasswords = u.HasPasswords || policy.hasPasswords
	u.IsInAliasMaps = u.IsInAliasMaps || reader.Name == "alias_maps"
	u.Lookups = max(u.Lookups, cost.Lookups(reader.Name))
	u.Note = cmp.Or(u.Note, policy.note)
}

// mirrorOrKeep gives a use a mirror if that satisfies all refusals, and otherwise keeps the table there. The first refusal is the reason
// that the operator sees.
func (s Scanner) mirrorOrKeep(settings *observe.Settings, u *Use, name dict.Name, refusals []refusal) {
	first := refusals[0]
	reason := first.policy.staysBecause
	if first.reader != u.Parameter {
		reason = fmt.Sprintf("%s uses it: %s", first.reader, reason)
	}
	u.Help = first.policy.help

	refusesMirror := func(r refusal) bool { return !r.policy.acceptsMirror }
	if slices.ContainsFunc(refusals, refusesMirror) {
		u.StaysBecause = reason
		return
	}

	needsMirrorForAll := func(r refusal) bool { return !CanOverride(r.reader, u.Parameter) }
	u.RequiresMirror = true
	u.MirrorFitsInOverride = !slices.ContainsFunc(refusals, needsMirrorForAll)
	if s.CanMirror(settings, name) {
		u.MirrorBecause = reason
		return
	}
	u.StaysBecause = reason
	if s.WhyNoMirrors != "" {
		u.Help = "it needs a mirror, but " + s.WhyNoMirrors
	}
}

// CanOverride reports whether a setting of its own can give a mirror to one program, while the table itself becomes proxy:raft:. origin is
// the parameter that names the table. reader is the parameter that the program reads, which is origin or refers to it by $name.
func CanOverride(reader, origin *observe.Parameter) bool {
	switch reader.Name {
	case "alias_maps", "virtual_mailbox_maps":
		return origin.Service == "" // An option in master.cf already is the daemon's own.
	case "fast_flush_domains":
		return reader != origin
	default:
		return false
	}
}

// CanMirror reports whether the agent may and could write a table like this one.
func (s Scanner) CanMirror(settings *observe.Settings, name dict.Name) bool {
	return s.AllowMirrors && mirror.CheckTarget(WithAvailableType(settings, name)) == nil
}

// WithAvailableType returns the name of a table, with another type if Postfix no longer has its type of database.
func WithAvailableType(s *observe.Settings, name dict.Name) dict.Name {
	// Postfix 3.11 can open hash and btree tables as another type.
	level := strings.ToLower(s.Value("non_bdb_migration_level"))
	isRedirected := (name.Type == "hash" || name.Type == "btree") && level != "" && level != "disable"
	if s.LacksType(name.Type) && !isRedirected {
		name.Type = s.DatabaseType()
	}
	return name
}
