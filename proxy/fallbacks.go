package proxy

// This file connects a Server to the data with which it keeps answering Postfix while an SQL or LDAP database is down.
//
// Package failover chooses for each lookup whether the server or a copy answers. It gets the copies from Config.Catalog.

import (
	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/failover"
)

// noFallbacks is the catalog of a Server without any fallback copy. While a database is down, the lookups in it fail, and Postfix
// defers the mail.
type noFallbacks struct{}

// Copies returns an empty list of copies.
func (noFallbacks) Copies() fallback.Copies {
	return nil
}

// State would return the contents of the copies. There are none, so it always fails.
func (noFallbacks) State(string) (fallback.Tables, error) {
	return nil, dict.ErrNoTable
}

// Rule would say when "not found" from a copy makes Postfix reject a recipient. Nil means that this is not known.
func (noFallbacks) Rule(string) *stale.Rule {
	return nil
}

// Originals returns no tables, so every raft table answers by itself.
func (noFallbacks) Originals() fallback.Originals {
	return nil
}

// The other methods are about one fallback copy or one original, and there is none.

func (noFallbacks) IsOverridden(string, []byte) bool {
	return false
}

func (noFallbacks) IsDeletedDomain(string, []byte) bool {
	return false
}

func (noFallbacks) CompareAnswers(fallback.Copy, []byte, fallback.Answer, fallback.Answer, error) {}

func (noFallbacks) IsContradicted(fallback.Copy, []byte, fallback.Answer) bool {
	return false
}

func (noFallbacks) IsLoginRefused(string) bool {
	return false
}

// A CopyUse has the statistics of one fallback copy: since when its database has been failing, how many lookups the copy has answered in
// its place, and how many were deferred.
type CopyUse = failover.Use

// UseOf returns the statistics of a fallback copy since the Server was created. It is safe for concurrent use.
func (s *Server) UseOf(fallbackCopy fallback.Copy) CopyUse {
	return s.failover.UseOf(fallbackCopy)
}

// A SimulatedLookup is a lookup that Postfix would make, with the answer that the tables have, and the tables whose servers are down.
type SimulatedLookup = failover.SimulatedLookup

// A Prediction says whether the Server would defer a lookup instead of giving Postfix the answer, and why.
type Prediction = failover.Prediction

// A TargetFinder returns the addresses to which the aliases point. It lets the caller cache them from one prediction to the next.
type TargetFinder = failover.TargetFinder

// Predict lets a simulation of Postfix, such as "postraft route", ask what the Server would do while a database is down.
// It makes the same decisions for a simulated lookup as for a real one. It has no effect on mail, and is safe for concurrent use.
func (s *Server) Predict(lookup SimulatedLookup, findTargets TargetFinder) Prediction {
	return s.failover.Predict(lookup, findTargets)
}
