// Package snapshot writes and reads the frames and the tables of a snapshot. Package fsm decides what else the head lists.
//
// A snapshot begins with the line "postraft snapshot" and the byte 1. Frames follow, with all numbers in little endian:
//
//	length uint32 (of the payload)  payload  CRC-32C uint32 (of length and payload)
//
// The first frame has the head in JSON, and may continue with an appendix: the history, or in a snapshot file the tables' sources.
// The other frames are the blocks of the tables that the head lists, in that order.
//
// An agent would take what it cannot read for a damaged snapshot. So a change here also needs a new dataFormat of the agent.
//
// An error of a Reader is that of its input, or an ErrInvalid that says what is wrong and at which byte.
package snapshot
