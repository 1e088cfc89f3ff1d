// Package nonblock lets an event loop and an ordinary goroutine run the same code.
//
// The convention is that of O_NONBLOCK. A function that may have to wait takes a Mode. With NoWait, it returns ErrWouldBlock instead of
// waiting, and the caller calls it again later, in either mode. Writing to the log and lengthy computation count as waiting.
package nonblock

import "errors"

// A Mode says whether a function may block its goroutine.
type Mode int

// The modes.
const (
	NoWait  Mode = iota // for the event loop, on which all other clients depend
	MayWait             // for a goroutine that serves only one client
)

// ErrWouldBlock means that a function has stopped where it would have had to wait.
var ErrWouldBlock = errors.New("the operation would block")
