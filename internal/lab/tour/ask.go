package tour

import (
	"bufio"
	"context"
	"io"
	"strconv"
	"strings"
)

// userInput reads the user's answers.
type userInput struct {
	lines chan string // closed at the end of the input
}

// newUserInput starts to read lines from in.
func newUserInput(in io.Reader) *userInput {
	a := &userInput{lines: make(chan string)}
	go func() {
		defer close(a.lines)
		for scanner := bufio.NewScanner(in); scanner.Scan(); {
			a.lines <- scanner.Text()
		}
	}()
	return a
}

// readLine waits for a line. It returns false if the input or ctx has ended.
func (a *userInput) readLine(ctx context.Context) (string, bool) {
	select {
	case line, more := <-a.lines:
		return line, more
	case <-ctx.Done():
		return "", false
	}
}

// quit is the choice to end the tour.
const quit = -1

// choose parses the user's answer at the tour's prompt, a step's name or its number from 1, and returns the index in
// steps, or quit. An empty answer selects next. It returns false for an unknown answer.
func choose(answer string, next int) (int, bool) {
	answer = strings.ToLower(strings.TrimSpace(answer))
	switch answer {
	case "":
		return next, true
	case "q", "quit", "exit":
		return quit, true
	}
	if number, err := strconv.Atoi(answer); err == nil {
		return number - 1, number >= 1 && number <= len(steps)
	}
	for i := range steps {
		if steps[i].name == answer {
			return i, true
		}
	}
	return 0, false
}
