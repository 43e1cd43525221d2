// Package tour demonstrates KataKV for `katakv tour`: it starts a temporary cluster of this program, fills it with real
// keys, and shows step by step how the store works.
//
//	summary, err := tour.Run(ctx, tour.Options{Binary: exe, Dir: dir, Out: os.Stdout, Auto: true})
//	fmt.Print(summary.Markdown())
//
// All numbers are measured during the tour, in this cluster on this machine. Each step is a function that shows
// something on the [screen] and returns [Fact]s for the summary. Steps can run in any order, and repeatedly.
//
// The keys are the names of the functions in this program, some thirty thousand. They ship with the program, and their
// lengths, similarities and distribution are like those of names that people choose.
//
// Run leaves no process behind, however it ends. The caller owns the directory and removes it.
//
// Other packages manage processes and cut links (localcluster), compare placements (placement/compare) and draw
// journeys (journey).
//
// # Concurrency
//
// [Run] is called from one goroutine, and returns when everything that it started has ended, except for the reader of
// the user's input: a read cannot be cancelled, so that goroutine ends with the input or the process.
//
//	goroutine  owner      receives               ends
//	reader     userInput  lines of the input     with the input
//	writer     writer     replies of a node      when it is halted, after its last reply
//	watcher    kill       the leader, by polls   when another node leads, or with the step
//	reader     cost       replies of a node      when its time is over
package tour
