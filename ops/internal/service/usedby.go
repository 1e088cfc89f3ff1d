package service

import (
	"context"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/postfix/mta"
	"postraft/proxy"
)

// UsedBy names the Postfix instances that depend on this agent, so that nobody removes the node from under them.
//
// The configuration decides, because an idle relay makes no lookups, and one that was just migrated back has made some. Only where
// the agent cannot read the configuration, as in a container, do the lookups of the last day count.
func (s *Session) UsedBy(ctx context.Context) ([]string, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return nil, err
	}
	if err := s.service.postfix.Renew(ctx); err != nil {
		return nil, err
	}
	instances, _, readErr := s.service.postfix.LastGood(ctx, mta.InUse, s.service.mirrors())
	var users []string
	for _, instance := range instances {
		if dependsOnAgent(instance.Setup) {
			users = append(users, instance.Config.Dir())
		}
		instance.Close()
	}
	if readErr == nil && len(instances) > 0 {
		return users, nil
	}

	for _, service := range s.service.status().Proxymap.Services {
		if slices.ContainsFunc(service.Tables, wasUsedRecently) {
			users = append(users, "a client of the service "+service.Name)
		}
	}
	return users, nil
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
		if adopted.IsFrontEnd(service.Command()) {
			return true
		}
	}
	return false
}

func wasUsedRecently(table proxy.TableCounts) bool {
	return time.Since(table.Asked) < dict.Day
}
