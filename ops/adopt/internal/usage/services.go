package usage

// This file finds the services in master.cf whose daemons open a table. They matter because a daemon can have a proxymap service of its own:
//
//	smtp inet n - n - - smtpd -o proxymap_service_name=other
//
// A migration leaves that service alone. It has no raft tables, so the tables of its clients must stay as they are.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/catalog"
)

// servicesReading returns the services whose daemons get the value of a parameter from the given line of main.cf or master.cf.
func servicesReading(settings *observe.Settings, parameter *observe.Parameter) []observe.Service {
	readers := catalog.Named(parameter.Name).Readers
	if isRestrictionList(settings, parameter.Name) {
		readers = []catalog.Reader{{Program: "smtpd"}}
	}

	var services []observe.Service
	for _, service := range settings.Services {
		runsReader := slices.ContainsFunc(readers, func(reader catalog.Reader) bool { return reader.Program == service.Command() })
		isOverridden := settings.ByName[service.Name+"/"+parameter.Name] != nil
		isOwnOption := parameter.Service == service.Name
		inheritsFromMainCF := parameter.Service == "" && runsReader && !isOverridden
		if isOwnOption || inheritsFromMainCF {
			services = append(services, service)
		}
	}
	return services
}

// isRestrictionList reports whether a parameter is a restriction list or a restriction class of smtpd(8). The catalog has neither.
func isRestrictionList(settings *observe.Settings, param string) bool {
	return strings.HasSuffix(param, "_restrictions") || slices.Contains(dict.Words(settings.Value("smtpd_restriction_classes")), param)
}

// ProxymapServiceObstacle returns a reason for the operator if a daemon that opens the table has its own proxymap_service_name, and
// postraft does not serve that name. Otherwise it returns "".
func (u *Use) ProxymapServiceObstacle(settings *observe.Settings) string {
	for _, service := range u.Services {
		name := settings.ProxymapServiceOf(service)
		other, _ := settings.Service(name + "/unix")
		if name != settings.Value("proxymap_service_name") && !other.IsFrontEnd() {
			return fmt.Sprintf("the service %s has its own proxymap service, %s", service.Name, name)
		}
	}
	return ""
}
