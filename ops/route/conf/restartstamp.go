package conf

// smtpd(8) exits when its restart stamp (package stamp) is replaced. Each service can override the parameters that name the stamp, so this
// file says which services have it.

import (
	"slices"

	"postraft/dict"
	"postraft/ops/postfix/stamp"
)

// RestartStamps returns the restart stamps that the smtpd(8) services open. areComplete is false if one that takes mail from outside has
// none.
//
// A service on a loopback address usually takes mail back from a content filter, and has no restriction classes. It counts only if there
// is no other, because a proxy must then bring the mail from outside.
func (c *Config) RestartStamps() (stamps []dict.Name, areComplete bool) {
	servers := c.selectServices(func(s *Service) bool { return s.command == "smtpd" && !s.disabled })
	for _, server := range servers {
		name, hasStamp := server.restartStamp()
		if hasStamp && !slices.Contains(stamps, name) {
			stamps = append(stamps, name)
		}
	}

	isOutside := func(s *Service) bool { return s.typ != TypeInet || !s.isLoopbackOnly() }
	hasOutsideServer := slices.ContainsFunc(servers, isOutside)
	for _, server := range servers {
		_, hasStamp := server.restartStamp()
		needsStamp := isOutside(server) || !hasOutsideServer
		if needsStamp && !hasStamp {
			return stamps, false
		}
	}
	return stamps, true
}

func (s *Service) restartStamp() (name dict.Name, hasStamp bool) {
	if !stamp.HasRestartClass(s.Value(stamp.ClassesParameter)) {
		return dict.Name{}, false
	}
	return stamp.InRestartDefinition(s.Value(stamp.RestartClass))
}
