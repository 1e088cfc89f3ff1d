// Package describe has the texts that several groups of commands print, so that an entry, a table or a member reads the same in all of
// them. It only formats what it is given, and never contacts an agent. A text that one group uses belongs in that group's package.
package describe
