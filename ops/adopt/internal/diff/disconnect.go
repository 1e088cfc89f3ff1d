package diff

import (
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/frontend"
)

// This file takes the front end out of master.cf. A migration has saved the site's original line as the passthrough service, here
// proxymap-local:
//
//	proxymap       unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local --standby
//	proxymap-local unix - - n - 7 proxymap -n proxymap
//
// These two lines become:
//
//	proxymap       unix - - n - 7 proxymap
//
// An operator often reverts a migration because one of the lines is mistyped or missing. The result must work in that case too.
//
// In this file, the argument "name" is the first column of a line, such as "proxymap". The function unixService turns it into the form
// that postconf(1) uses, "proxymap/unix", and needOf says which tables Postfix requests from that service.

// removeFrontEnd sets c.Disconnect to the edits that give both proxymap services their original lines, and then remove the passthrough
// services. Unless the relay is known to have been migrated, a service without any trace of the front end is left alone.
func (c *Change) removeFrontEnd(observed *observe.Settings, wasMigrated bool) {
	var serviceEdits, passthroughEdits []Edit
	for _, name := range observed.ProxymapServices() {
		passthrough, hasPassthrough := passthroughOf(observed, name)
		isBroken := frontend.IsBroken(frontEndInstance(observed), needOf(observed, name))
		hasLostFrontEnd := isBroken && hasPassthrough
		hasFrontEnd := runsFrontEnd(observed, name)
		if !wasMigrated && !hasFrontEnd && !hasLostFrontEnd {
			continue
		}

		if hasFrontEnd || isBroken {
			serviceEdits = append(serviceEdits, revertService(observed, name, c.Record.AddedServices)...)
		}
		if hasPassthrough && !isUsedDirectly(observed, passthrough) {
			passthroughEdits = append(passthroughEdits, removeService(passthrough.Name))
		}
	}
	c.Disconnect = slices.Concat(serviceEdits, passthroughEdits)
	c.addBrokenServices(observed)
}

// runsFrontEnd reports whether a service is meant to run the front end. Its option shows that even if the program's name is mistyped.
func runsFrontEnd(observed *observe.Settings, name string) bool {
	service, _ := observed.Service(unixService(name))
	return service.IsFrontEnd() || service.Option("--passthrough") != ""
}

// revertService returns the edits that restore a service, or that remove it if the migration has added it. The service for lookups always
// stays, because the default of local_recipient_maps needs it.
func revertService(observed *observe.Settings, name string, addedServices []string) []Edit {
	isForLookups := !needOf(observed, name).IsWrite
	if isForLookups || !slices.Contains(addedServices, unixService(name)) {
		return []Edit{restoreService(observed, name)}
	}
	service, exists := observed.Service(unixService(name))
	if !exists {
		return nil
	}
	return []Edit{removeService(service.Name)}
}

// addBrokenServices handles the services through which the original tables cannot be tested before the front end is removed. Each is
// either completed for the time of the revert (c.Trial), or listed as one that must be replaced before that test (c.Broken).
func (c *Change) addBrokenServices(observed *observe.Settings) {
	for _, name := range brokenServices(observed, c.Disconnect) {
		edits := supplyPassthrough(observed, name)
		if edits == nil {
			c.Broken = append(c.Broken, name)
			continue
		}
		c.Trial = append(c.Trial, edits...)
	}
}

// supplyPassthrough returns the edits that complete a front end which merely lacks --passthrough, or nil for any other service. Such a
// front end serves the raft tables, so it must stay for the current sessions, and serve the original tables too until they have ended.
func supplyPassthrough(observed *observe.Settings, name string) []Edit {
	files := frontEndInstance(observed)
	need := needOf(observed, name)
	need.HasOtherTables = false
	service, _ := observed.Service(unixService(name))
	if service.Option("--passthrough") != "" || frontend.IsBroken(files, need) {
		return nil
	}

	passthrough := name + stockSuffix
	addOption := deriveService(name, service, appending("--passthrough", passthrough))
	if files.IsStockService(passthrough, need) {
		return []Edit{addOption}
	}
	fields := append(defaultService(observed, name).Fields, "-n", name)
	fields[0] = passthrough
	return []Edit{setService(fields), addOption}
}

// passthroughOf returns the passthrough service of a proxymap service. A mistyped --passthrough may name any service, so that option
// counts only if it leads to Postfix's own proxymap(8). Otherwise the result is the service with the usual name.
func passthroughOf(observed *observe.Settings, name string) (passthrough observe.Service, exists bool) {
	service, _ := observed.Service(unixService(name))
	named := service.Option("--passthrough")
	if frontEndInstance(observed).IsStockService(named, needOf(observed, name)) {
		return observed.Service(unixService(named))
	}
	return observed.Service(unixService(name + stockSuffix))
}

// restoreService returns the edit that makes a service run Postfix's own proxymap(8). A passthrough service that works is copied with its
// layout. Of a broken one, only the process limit and the options -o are kept.
func restoreService(observed *observe.Settings, name string) Edit {
	fields := defaultService(observed, name).Fields
	passthrough, exists := passthroughOf(observed, name)
	switch {
	case !exists:
		return setService(fields)
	case frontEndInstance(observed).IsStockService(passthrough.Fields[0], needOf(observed, name)):
		return deriveService(name, passthrough, trimming("-n", name))
	default:
		return setService(withSettingsOf(fields, observed, passthrough))
	}
}

// isUsedDirectly reports whether main.cf or an option -o sends a daemon to a passthrough service. That daemon would hang without it.
func isUsedDirectly(observed *observe.Settings, passthrough observe.Service) bool {
	return slices.ContainsFunc(observed.Parameters, func(parameter *observe.Parameter) bool {
		namesService := parameter.Name == "proxymap_service_name" || parameter.Name == "proxywrite_service_name"
		return namesService && parameter.Service != passthrough.Name && unixService(parameter.Expanded) == passthrough.Name
	})
}
