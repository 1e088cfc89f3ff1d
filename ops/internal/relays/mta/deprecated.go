package mta

import "context"

// OpenRaftUsers returns the instances that use raft tables, or the mirrors with the given type:path.
//
// Deprecated: Use OpenInstances. Package ops exports this method.
func (h *Host) OpenRaftUsers(ctx context.Context, mirrors []string) ([]*Instance, error) {
	tables := map[string]string{}
	for _, mirror := range mirrors {
		tables[mirror] = ""
	}
	instances, _, err := h.OpenInstances(ctx, InUse, tables)
	return instances, err
}
