package service

import (
	"context"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/postfix"
	"postraft/ops/internal/role"
)

// Roles tells what this relay's Postfix uses each table for. It reflects the configuration and the tables
// at the time of its creation.
type Roles struct {
	// RestrictionClasses are the names from smtpd_restriction_classes, which are valid actions in an
	// access table.
	RestrictionClasses []string

	uses  map[string][]postfix.Use // by raft table
	state *fsm.State
}

// Roles reads the roles of the tables from main.cf. If that cannot be read, for example because this host
// has no Postfix, all roles are guessed.
func (s *Session) Roles(ctx context.Context) *Roles {
	roles := &Roles{state: s.node.FSM().State()}
	instance, err := s.service.postfix.Open(ctx)
	if err != nil {
		return roles
	}
	defer instance.Close()

	roles.uses = instance.RaftTableUses()
	roles.RestrictionClasses = dict.Words(instance.Config.Value("smtpd_restriction_classes"))
	return roles
}

// Of returns the role of a table. Unless IsConfigured, it is a guess from the table's entries.
func (r *Roles) Of(name string) role.Role {
	table, exists := r.state.Table(name)
	switch {
	case exists && dict.IsPattern(table.Type):
		return role.Rules
	case r.IsConfigured(name):
		return role.FromUses(r.uses[name])
	case exists:
		return role.Guess(table)
	default:
		return role.Other
	}
}

// IsConfigured reports whether main.cf refers to a table.
func (r *Roles) IsConfigured(name string) bool {
	return len(r.uses[name]) > 0
}
