// Package offline checks a Postfix instance from plain files, without an agent, privileges or compiled tables.
//
// The files are either the live configuration of this host, or a checkout of another host's (checkout.go). Lookups are answered from the
// source text of the tables (plain.go). No server is contacted, and whatever that leaves unknown is stated as an assumption.
package offline
