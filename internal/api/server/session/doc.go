// Package session decides what a Redis connection does next. A [Session] is a pure state machine: [Session.Next]
// returns an effect, the driver performs it, and reports the result as an event. The session sees no commands and no
// bytes, only facts about them. All rules of order are here, so none depends on which goroutine runs the driver.
//
// # Turns and batches
//
// A turn answers the input of one read. It consists of batches: consecutive data commands, perhaps followed by one
// control command, which the server answers itself. The state of a session is its step, the effect that is due:
//
//	step     the driver                           event      next step
//	Read     waits for input                      Received   Collect
//	Collect  parses a batch                       Collected  Start, or Encode if it has no data commands
//	Start    starts calls that can run together   Started    Await
//	Await    waits for their replies              Completed  Start if calls are left, otherwise Reserve
//	Reserve  charges the replies to the budget    Reserved   Encode, or Start if they were dropped for it
//	Encode   encodes replies                      Encoded    Encode if output is due, Start at a postponed call,
//	                                                         Handle if there is a control command, otherwise as Handle
//	Handle   runs the control command             Handled    Collect; Inspect once all input is parsed; Close if the
//	                                                         connection ends
//	Probe    waits for a TCP reset                Probed     the step that it has delayed, or Close
//	Inspect  looks for further input              Inspected  Read, Linger or Close
//	Linger   sleeps for [LingerStep]              Lingered   Inspect
//
// If the client may have gone, Probe precedes the rest of its commands: after a batch, and at a postponed call.
//
// Other effects are obligations. They come before the step, in this order, and a handler can cause them too:
//
//	obligation                  the driver                                    event
//	HoldPushes, ReleasePushes   keeps push messages back, or stops doing so   PushesSwitched
//	Confirm                     waits for the shared sync                     Confirmed
//	Write                       sends the encoded replies                     Written
//	Admit                       checks for CLIENT PAUSE and suspension        Admitted
//	Wait                        waits until those may have ended              Waited
//
// # Rules of order
//
//  1. One batch runs at a time, and its replies are encoded before the next one is parsed. So effects and replies keep
//     the order of their commands.
//  2. Nothing is written while a shared sync is open. Confirm precedes each Write, and the end of a turn or connection.
//  3. A command that is held back does not hold back earlier replies: Write precedes Wait.
//  4. After a failed write, later writes are refused until the client can know of the failure: see order.go.
//  5. After a failed WATCH, EXEC aborts if the client has continued before it could know of the failure.
//  6. An invalidation does not overtake the reply to the read that it concerns: pushes are held from the start of
//     tracked commands until their replies are encoded. A client's own message follows the reply to its PUBLISH,
//     and precedes later replies: it makes the output due. So do held pushes before a command that changes the
//     protocol or ends subscriptions.
//
// # Concurrency
//
// None. The driver passes a session between goroutines, but only one uses it at a time.
package session
