package site

import (
	"context"

	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/mta"
)

// Dependents implements service.Relays.
func (s *Site) Dependents(ctx context.Context) (dirs []string, isComplete bool, err error) {
	if err := s.config.Postfix.Renew(ctx); err != nil {
		return nil, false, err
	}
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
	for _, service := range setup.Config.Services() {
		if mta.IsFrontEnd(service.Command()) {
			return true
		}
	}
	return false
}

// LocalUses implements service.Relays.
func (s *Site) LocalUses(ctx context.Context, table string) ([]catalog.Use, error) {
	return s.config.Postfix.UsesOf(ctx, table)
}

// Usage implements service.Relays.
func (s *Site) Usage(ctx context.Context) catalog.Usage {
	return s.View(ctx)
}
