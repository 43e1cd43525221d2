// Package sequencer decides what a Redis connection does next. A [Sequencer] is a pure state machine: [Sequencer.Next]
// returns an effect, the driver performs it, and reports the result as an event. The sequencer sees no commands and no
// bytes, only facts about them. Its rules of order thus do not depend on which goroutine runs the driver. Among calls
// that start together, package pipeline keeps the order.
//
// # Turns and batches
//
// A turn answers the input of one read. It consists of batches: consecutive data commands, the calls, perhaps followed
// by one control command, which the server answers itself. The state of a sequencer is its step, the effect that is
// due:
//
//	step      the driver                            event      next step
//	Read      waits for input                       Received   Collect
//	Collect   parses a batch                        Collected  Start, or Encode if it has no calls
//	Start     starts some of the due calls          Started    Await
//	Await     waits for their replies               Completed  Start or Postpone if calls are left, otherwise Reserve
//	Postpone  marks the due calls as postponed      Postponed  Reserve
//	Reserve   charges the replies to the budget     Reserved   Encode; Start if they were dropped for it; Reserve again
//	                                                           if a shared sync must end first
//	Encode    encodes replies                       Encoded    Encode if output is due, Start at a postponed call,
//	                                                           Handle if there is a control command, otherwise as Handle
//	Handle    runs the control command              Handled    Collect; Inspect once all input is parsed; Close if the
//	                                                           connection ends
//	Probe     waits for a TCP reset                 Probed     the step that it has delayed, or Close
//	Inspect   looks for further input               Inspected  Read, Linger or Close
//	Linger    sleeps for [LingerStep]               Lingered   Inspect
//
// The node postpones a call, instead of executing it, if earlier replies take too much memory. If the client may have
// gone, Probe precedes the rest of its commands: after a batch, and at a postponed call.
//
// Other effects are obligations. They come before the step, in this order, and a handler can cause them too:
//
//	obligation                  the driver                                    event
//	HoldPushes, ReleasePushes   keeps push messages back, or stops doing so   PushesSwitched
//	Confirm                     waits for the shared sync                     Confirmed
//	Write                       sends the encoded replies                     Written
//	CheckPushes                 looks for the client's own messages           PushesChecked
//	Admit                       checks for CLIENT PAUSE and suspension        Admitted
//	Wait                        waits until those may have ended              Waited
//
// # Rules of order
//
//  1. One batch runs at a time, and its replies are encoded before the next one is parsed. So effects and replies keep
//     the order of their commands.
//  2. No call overtakes a postponed one. Those start again once the replies before them are sent.
//  3. Nothing is written while a shared sync is open. Confirm precedes each Write, and the end of a turn or connection.
//  4. A command that is held back does not hold back earlier replies: Write precedes Wait.
//  5. After a failed write, later writes and messages are refused until the client can know of the failure: see
//     order.go.
//  6. After a failed WATCH, EXEC aborts if the client has continued before it could know of the failure.
//  7. An invalidation does not overtake the reply to the read that it concerns: pushes are held from the start of
//     tracked commands until their replies are encoded. A client's own message follows the reply to its PUBLISH,
//     and precedes later commands: it makes the output due. So do held pushes before a command that changes the
//     protocol or ends subscriptions.
//
// # Design
//
// A connection's work runs on three kinds of goroutines, because waking one costs as much as a small command. With a
// code path for each, every rule of order would have to hold on every path. So one driver performs all effects. A
// goroutine that must not block stops at the first effect that might, and the connection's own goroutine continues from
// there (handover.go in package server).
//
// Handlers of control commands are sequential code that may block. They ask the sequencer for a flush, a sync or the
// end of a pause, and perform what it returns. As state machines, more than a hundred handlers would be much harder to
// read.
//
// The driver waits only through a Transport. The simulator implements that with coroutines, and so runs the sequencer,
// the driver, the hand-overs and the handlers unchanged. It does not run the goroutines of blocking commands and of the
// queue of pushed messages.
//
// # Concurrency
//
// None. The driver passes a sequencer between goroutines, but only one uses it at a time.
package sequencer
