// Package ops is the root of everything that an agent does with a cluster: it serves the HTTP API, checks and commits changes, migrates
// relays, and synchronizes tables from their sources. Other programs need only the packages client and api.
//
// Each folder has one subject, and "internal" in it means private to that subject. docs/architecture.md lists the folders, in the order in
// which they may import each other. The directory docs contains the manual, and dist the files that the packages install.
package ops
