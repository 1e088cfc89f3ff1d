// Package settings is the step that audits main.cf, master.cf and the files that they name.
//
// It reports daemons that cannot start (daemons.go, mastercf.go), settings without effect (maincf.go), and databases that are older than
// their source text (databases.go). It also gives advice on tables that a program should read in another form (mirrors.go, speed.go).
package settings
