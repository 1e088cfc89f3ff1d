package site

// This file tells the service what Postfix does with the tables, so that it can refuse a step that would stop mail; see service.Relays.

import (
	"context"
	"slices"

	"postraft/dict/maincf"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/frontend"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// Dependents returns the configuration directories of the Postfix instances on this host that need the agent. isComplete is false if it
// has found no instance, or could not read the present files of one. It then uses the last version that it could read.
func (s *Site) Dependents(ctx context.Context) (dirs []string, isComplete bool, err error) {
	if err := s.config.Postfix.Renew(ctx); err != nil {
		return nil, false, err
	}
	// Instances that are not in use need no agent, so it does not matter whether there are any. A read error only clears isComplete.
	instances, _, readErr := s.config.Postfix.LastGood(ctx, mta.InUse, s.config.Mirrors())
	for _, instance := range instances {
		if dependsOnAgent(instance.Setup) {
			dirs = append(dirs, instance.Config.Dir())
		}
		instance.Close()
	}
	return dirs, readErr == nil && len(instances) > 0, nil
}

// dependsOnAgent reports whether an instance names a raft table or a mirror, or sends its other proxied tables through the front end.
func dependsOnAgent(setup mta.Setup) bool {
	if len(setup.RaftTableUses()) > 0 {
		return true
	}
	if !setup.Config.HasMasterCF() {
		return false
	}
	return slices.ContainsFunc(setup.Config.Services(), func(service *conf.Service) bool { return frontend.IsProgram(service.Command()) })
}

// LocalUses returns where the instances on this host use a table outside postraft, such as hash:/etc/postfix/virtual.
func (s *Site) LocalUses(ctx context.Context, table string) ([]catalog.Use, error) {
	return s.config.Postfix.UsesOf(ctx, table)
}

// Usage returns what all relays do with the tables. It may wait briefly after a start, and is incomplete if ctx ends first.
func (s *Site) Usage(ctx context.Context) catalog.Usage {
	view := s.View(ctx)
	return usage{View: view, marks: s.updateMarks()}
}

// usage implements catalog.Usage.
type usage struct {
	*View
	marks passwordMarks
}

func (u usage) PasswordMark(table string) catalog.PasswordMark {
	return u.marks[table]
}

// AllFoldUTF8 reports whether all services of all relays are known to have smtputf8_enable = yes, and so fold the letters outside ASCII
// in a lookup key. It is false if no relay is known.
func (s *Site) AllFoldUTF8(ctx context.Context) bool {
	view := s.View(ctx)
	for _, group := range view.Groups {
		for _, service := range group.Members[0].Config.Services() {
			if !maincf.IsYes(service.Value("smtputf8_enable")) {
				return false
			}
		}
	}
	return len(view.Groups) > 0 && len(view.Unknown) == 0
}
