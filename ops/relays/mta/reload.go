package mta

// This file finds the Postfix instances that need a reload to see a change of a mirror, which is a local file with the entries of a
// raft table.
//
// A daemon reads a cidr, regexp, pcre or texthash file only when it starts, but it restarts when one of its indexed files changes. So the
// agent replaces an empty indexed file, the stamp, with each change of such a mirror. This line needs no reload, because it has the stamp:
//
//	postscreen_access_list = hash:/mirrors/banned.stamp, cidr:/mirrors/banned

import (
	"context"

	"postraft/ops/postfix/catalog"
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
		return !catalog.OnlyApproves(parameter) && stamp.IsMissingIn(parameter, valueOf, mirror)
	}
	for parameter := range s.Config.Parameters() {
		if lacksStamp(parameter, s.Config.Value) {
			return true
		}
	}
	for _, service := range s.Config.Services() {
		// The stamp for body_checks is listed in another parameter, which an -o option of cleanup(8) may override.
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
