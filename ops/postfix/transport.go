package postfix

// Postfix defines parameters for each delivery agent in master.cf, such as dovecot_destination_recipient_limit for the service
// dovecot (postconf_service.c).

import (
	"slices"
	"strings"

	"postraft/dict/maincf"
)

// deliveryAgents are the commands whose services have the parameters with transportSuffixes.
var deliveryAgents = []string{"discard", "error", "lmtp", "local", "pipe", "smtp", "virtual"}

// transportSuffixes follow the name of the service. With "default" in its place, they name the parameter that has the default.
var transportSuffixes = strings.Fields(`_delivery_slot_cost _delivery_slot_discount _delivery_slot_loan _minimum_delivery_slots
	_destination_concurrency_failed_cohort_limit _destination_concurrency_limit _destination_concurrency_negative_feedback
	_destination_concurrency_positive_feedback _destination_rate_delay _destination_recipient_limit _extra_recipient_limit
	_recipient_limit _recipient_refill_delay _recipient_refill_limit _transport_rate_delay`)

// The defaults for these suffixes do not come from a parameter that begins with "default".
const (
	initialConcurrencySuffix = "_initial_destination_concurrency"
	timeLimitSuffix          = "_time_limit"
)

// serviceDefaults returns the unexpanded defaults of the parameters that the services define.
func serviceDefaults(master maincf.Master) map[string]string {
	defaults := map[string]string{}
	for _, service := range master.Services {
		if service.Command == "pipe" || service.Command == "spawn" {
			defaults[service.Name+timeLimitSuffix] = "$command_time_limit"
		}
		if !slices.Contains(deliveryAgents, service.Command) {
			continue
		}
		defaults[service.Name+initialConcurrencySuffix] = "$initial_destination_concurrency"
		for _, suffix := range transportSuffixes {
			defaults[service.Name+suffix] = "$default" + suffix
		}
	}
	return defaults
}

// TransportsOf returns the services for which a name could be such a parameter. "a_destination_recipient_limit" can belong to the
// services "a" and "a_destination".
func TransportsOf(name string) []string {
	var services []string
	for _, suffix := range slices.Concat(transportSuffixes, []string{initialConcurrencySuffix, timeLimitSuffix}) {
		if service, ok := strings.CutSuffix(name, suffix); ok {
			services = append(services, service)
		}
	}
	return services
}
