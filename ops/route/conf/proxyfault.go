package conf

// main.cf and master.cf do not show every reason for which a proxymap service fails. For example, its program may be missing, or may look
// for the agent in the wrong directory. A caller on the same host can find that out, and pass it to Load.

import "slices"

// A ProxyFault is the reason why lookups through a proxymap service do not reach the agent.
type ProxyFault struct {
	Service string // the name, as in proxymap_service_name or proxywrite_service_name
	Reason  string // a clause that says what is wrong
	Hint    string // a clause that says what to do

	Tables  []string // those in which lookups fail, as main.cf names them; may be empty
	IsFatal bool     // the service does not answer at all, so a daemon that opens one of those tables cannot start
}

// problem returns the fault as a problem of the whole instance.
func (f ProxyFault) problem() Problem {
	return Problem{Kind: InvalidConfig, Message: f.Reason, Hint: f.Hint}
}

// applyProxyFaults records it if the daemon opens a table through a faulty service.
func (s *Service) applyProxyFaults(use TableUse, faults []ProxyFault) {
	service := s.Value("proxymap_service_name")
	if use.Write {
		service = s.Value("proxywrite_service_name")
	}
	for _, fault := range faults {
		if fault.Service != service || !slices.Contains(fault.Tables, use.Table) || s.OpensDirectly(use.Parameter) {
			continue
		}
		if fault.IsFatal {
			problem := fault.problem()
			problem.Fatal = true
			s.add(problem)
		} else {
			s.refusals[use.Table] = refusal{kind: UnusableTable, fault: "is not available, because " + fault.Reason, hint: fault.Hint}
		}
	}
}
