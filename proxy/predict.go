package proxy

// This file lets a simulation of Postfix, such as "postraft route", ask what a Server would do while an SQL or LDAP database is down.

import "postraft/proxy/internal/failover"

// A SimulatedLookup is a lookup that Postfix would make, with the answer that the tables have, and the tables whose servers are down.
type SimulatedLookup = failover.SimulatedLookup

// A Prediction says whether the Server would defer a lookup instead of giving Postfix the answer, and why.
type Prediction = failover.Prediction

// A TargetFinder returns the addresses to which the aliases point. It lets the caller cache them from one prediction to the next.
type TargetFinder = failover.TargetFinder

// Predict makes the same decisions for a simulated lookup as for a real one. It has no effect on mail, and is safe for concurrent use.
func (s *Server) Predict(lookup SimulatedLookup, findTargets TargetFinder) Prediction {
	return s.failover.Predict(lookup, findTargets)
}
