package proxy

// This file connects a Server to the data with which it keeps answering Postfix while an SQL or LDAP database is down.
//
// Suppose that Postfix looks up ann@example.com in mysql:/etc/postfix/boxes.cf. The Server normally forwards that lookup to MySQL. If MySQL
// fails, the Server answers from a fallback copy: a replicated table that is regularly filled from the same database.
//
// Package failover makes that choice for each lookup. It gets the copies from Config.Catalog.

import (
	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/failover"
)

// catalogFor returns the catalog of fallback copies for a configuration. The result is never nil.
func catalogFor(config Config) failover.Catalog {
	if config.Catalog != nil {
		return config.Catalog
	}
	return noFallbacks{}
}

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
