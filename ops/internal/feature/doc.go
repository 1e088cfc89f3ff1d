// Package feature has one folder for each feature of the agent. A feature may import the core and other features, but the core imports
// none of them. Package agent wires their advisers, routes and jobs.
//
//	review         finds the problems and flaws of a change or of the site, and traces mail
//	helpdesk       adds, renames and removes people and domains
//	console        the web console
//	mirror         keeps a local file equal to a raft table
//	watchedfiles   imports local files into raft tables
//	stale          defers unknown recipients while a table may lack changes
//	standby        keeps the copy from which the front end answers without the agent
//	bans           shares the bans of fail2ban
//	adopted        compares a relay with its migration
//	database       keeps mail flowing while an SQL or LDAP server fails
package feature
