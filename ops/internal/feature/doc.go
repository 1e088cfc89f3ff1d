// Package feature has one folder for each feature of the agent. The core imports none of them, and package agent wires their advisers,
// routes and jobs. A feature imports the core, and only those features that are listed before it:
//
//	stale          defers unknown recipients while a table may lack changes
//	mirror         keeps a local file equal to a raft table
//	bans           shares the bans of fail2ban
//	caches         shares the caches of verify(8) and postscreen(8)
//	connection     reports whether Postfix really uses this agent
//	database       synchronizes sources, and keeps mail flowing while they fail
//	adopted        compares a relay with its migration
//	standby        keeps the copy that answers without the agent
//	review         finds the problems of a change or of the site, and traces mail
//	helpdesk       adds, renames and removes people and domains
//	validation     checks the syntax of every change
//	watchedfiles   imports local files into raft tables
//	console        the web console
package feature
