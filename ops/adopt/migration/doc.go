// Package migration has the Record of what "postraft adopt" has changed in a Postfix instance, which is stored beside main.cf. Compare
// returns what has since been undone of it. The command and the agent's monitor both build on this package.
package migration
