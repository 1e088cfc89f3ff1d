package mta

import (
	"context"
	"strings"

	"postraft/ops/postfix/stamp"
)

// InstancesToReload returns the configuration directories of the instances that see a change of a mirror, given as type:path, only
// after a reload: those that name it without its stamp. isComplete is false if there may be more, because a configuration
// is unreadable or has a fault.
func (h *Host) InstancesToReload(ctx context.Context, mirror string) (dirs []string, isComplete bool) {
	if err := h.Renew(ctx); err != nil {
		return nil, false
	}
	instances, _, err := h.LastGood(ctx, All, nil)
	isComplete = err == nil && len(instances) > 0
	for _, instance := range instances {
		if instance.NeedsReloadFor(mirror) {
			dirs = append(dirs, instance.Config.Dir())
		}
		instance.Close()
	}
	return dirs, isComplete
}

// NeedsReloadFor reports whether main.cf or an option in master.cf names a mirror, given as type:path, without its stamp.
func (s Setup) NeedsReloadFor(mirror string) bool {
	lacksStamp := func(parameter string, valueOf func(string) string) bool {
		// proxy_read_maps and proxy_write_maps only approve tables.
		return !strings.HasPrefix(parameter, "proxy_") && stamp.IsMissingIn(parameter, valueOf, mirror)
	}
	for parameter := range s.Config.Parameters() {
		if lacksStamp(parameter, s.Config.Value) {
			return true
		}
	}
	for _, service := range s.Config.Services() {
		// An option can also remove the stamp of body_checks from the parameter in which it stands.
		if service.Command() == "cleanup" && lacksStamp(stamp.BodyChecks, service.Value) {
			return true
		}
		for parameter := range service.Overrides() {
			if lacksStamp(parameter, service.Value) {
				return true
			}
		}
	}
	return false
}
