// Package safefile is the only way in which postraft replaces a file. A reader, or the system after a crash, finds either the
// previous file or the whole new one. A write that fails leaves the previous file as it was.
//
// The content goes to a temporary file in the same directory, which is synced and then renamed. [IfExists] says what happens
// to a file or link that has the name already. A pipe or a device cannot be replaced; [OpenStream] opens it instead.
//
// Root often writes into directories of other users. It therefore follows no symbolic link that another user could have
// placed, in any part of a path; see [LinkError]. All steps of a write use one descriptor of the directory, so that nobody can
// redirect them after that check. Libraries such as renameio work with path names, and cannot promise this.
package safefile
