package migration

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/postfix/frontend"
)

// compareStandby reports the front ends that would not answer while the agent is down.
func compareStandby(record *Record, live Live) []Difference {
	wasMigratedWithStandby := record.Agent.AdoptFile != "" // Both came with the same release.
	if !wasMigratedWithStandby {
		return nil
	}
	return slices.Concat(compareReadStandby(live), compareWriteStandby(live))
}

// compareWriteStandby reports a service proxywrite that would not give Postfix an empty cache in place of a shared one. That service does
// not read the agent's copy, so its --data-dir does not matter.
func compareWriteStandby(live Live) []Difference {
	isShared := func(parameter string) bool {
		table, isProxied := strings.CutPrefix(live.Parameter(parameter), "proxy:")
		return isProxied && (strings.HasPrefix(table, dict.RaftType+":") || live.Aliases[table] != "")
	}
	hasSharedCache := isShared("address_verify_map") || isShared("postscreen_cache_map")
	service := live.Parameter("proxywrite_service_name")
	options, _ := frontend.CutStandbyOptions(live.Master.Command(service + "/unix"))
	if options.IsOn || !hasSharedCache || !live.isFrontEnd(service) {
		return nil
	}
	text := fmt.Sprintf("master.cf has lost the option --standby for %s, so the shared caches fail whenever the agent is down", service)
	return []Difference{{Text: text, Impact: api.ImpactNone}}
}

// compareReadStandby reports a service proxymap that would not answer from the agent's copy.
func compareReadStandby(live Live) []Difference {
	service := live.Parameter("proxymap_service_name")
	if !live.isFrontEnd(service) {
		return nil
	}

	options, _ := frontend.CutStandbyOptions(live.Master.Command(service + "/unix"))
	if options.WorkWith(live.DataDir) {
		return nil
	}
	text := fmt.Sprintf("master.cf has lost the option --standby for %s, so mail is deferred whenever the agent is down", service)
	if options.IsOn {
		text = fmt.Sprintf("master.cf lacks --data-dir %s for %s, so Postfix has old tables or none whenever the agent is down", live.DataDir, service)
	}
	return []Difference{{Text: text, Impact: api.ImpactNone}}
}
