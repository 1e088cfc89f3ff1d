package database

// While a database is down, mail for a recently deleted domain is deferred, because the operator may be undoing that deletion. The list of
// those domains must survive a restart of the agent. It is saved in the standby copy, which is the file from which Postfix is answered
// while the agent is down.

import (
	"postraft/dict/fallback"
	"postraft/fsm/standby"
)

// savedDeletedDomains returns the recently deleted domains that the previous run has left in the standby copy. An unreadable copy has none,
// and needs no report, because this run replaces it.
func savedDeletedDomains(config Config) fallback.DeletedDomains {
	if len(config.Settings.Sources) == 0 {
		return nil // A relay without a database need not read the file.
	}
	file, err := standby.Open(config.DataDir)
	if err != nil {
		return nil
	}
	defer file.Close()
	settings, err := file.Settings()
	if err != nil {
		return nil
	}
	return settings.DeletedDomains
}
