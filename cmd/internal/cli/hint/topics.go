package hint

import "strings"

// ForTopic returns the hint for a "postraft help" whose argument is a subject of the manual instead of a command.
func ForTopic(topic string) string {
	section := sectionOn(topic)
	if section == "" {
		return ""
	}
	return "the manual describes this under " + section
}

// sectionOn returns the section of a man page that describes a topic, or "". A test in cmd/internal/gendocs looks these citations up.
func sectionOn(topic string) string {
	switch strings.ToLower(topic) {
	case "mirror", "mirrors":
		return "MIRRORS in postraft-proxymap(8)"
	case "databases", "sources", "fallback", "sql", "mysql", "pgsql", "ldap":
		return "DESCRIPTION in postraft-databases(7)"
	case "settings", "config", "postraft.cf":
		return "DESCRIPTION in postraft.cf(5)"
	case "tables", "patterns", "cidr", "regexp", "pcre", "notes", "csv", "rollback":
		return "MANAGING TABLES in postraft(1)"
	case "fail2ban", "bans":
		return "RECIPES in postraft-operations(7)"
	case "cache", "caches":
		return `"Shared caches" in postraft-operations(7)`
	case "failures", "stale", "standby", "guarantees", "troubleshooting":
		return "FAILURES in postraft-operations(7)"
	case "migration":
		return "INSTALLING AND MIGRATING in postraft-operations(7)"
	case "disaster", "disasters", "recovery", "quorum", "split brain":
		return "DISASTER RECOVERY in postraft-operations(7)"
	case "nodes":
		return "NODES AND UPGRADES in postraft-operations(7)"
	case "backup":
		return "BACKUP AND RECOVERY in postraft-operations(7)"
	case "upgrade", "downgrade":
		return "UPGRADING AND DOWNGRADING in postraft-operations(7)"
	case "monitoring", "metrics":
		return "DESCRIPTION in postraft-metrics(7)"
	case "alerts":
		return "ALERTS in postraft-metrics(7)"
	case "security":
		return "SECURITY in postraft-operations(7)"
	case "console":
		return "THE CONSOLE in postraft-operations(7)"
	default:
		return ""
	}
}
