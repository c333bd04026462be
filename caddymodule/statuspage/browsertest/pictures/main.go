// Pictures takes the README's two screenshots of the status page, status.png and timeline.png. It
// starts three-nodes.sh, lets sample jobs compete for five minutes, and photographs the page of the
// active node. It needs Chromium. Run it from the repository's root:
//
//	go run -C caddymodule/statuspage/browsertest ./pictures
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/chromedp/chromedp"
)

const (
	page = "http://127.0.0.1:7311/"
	// The page draws fine plots only of the time in which it was open, so it watches the whole load.
	loadTime = 5 * time.Minute
	width    = 1300
	height   = 960
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	stopCluster, err := startCluster()
	if err != nil {
		return fmt.Errorf("starting the cluster: %w", err)
	}
	defer stopCluster()

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for _, j := range jobs {
		go func() { fail(j.repeat(ctx)) }()
	}
	err = photograph(ctx)
	return errors.Join(err, context.Cause(ctx))
}

// startCluster returns when all nodes listen.
func startCluster() (stop func(), err error) {
	script := exec.Command("../../three-nodes.sh")
	script.Stderr = os.Stderr
	output, err := script.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := script.Start(); err != nil {
		return nil, err
	}
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		return nil, errors.Join(err, script.Wait())
	}
	return func() {
		_ = script.Process.Signal(syscall.SIGTERM)
		_ = script.Wait() // The script's exit code only reports the signal.
	}, nil
}

func photograph(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*loadTime)
	defer cancel()
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.DisableGPU)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium's sandbox does not run as root.
	}
	ctx, closeBrowser := chromedp.NewExecAllocator(ctx, options...)
	defer closeBrowser()
	ctx, closeTab := chromedp.NewContext(ctx)
	defer closeTab()

	err := chromedp.Do(ctx,
		chromedp.EmulateViewport(width, height),
		chromedp.Navigate(page),
		chromedp.Sleep(loadTime),
		chromedp.WaitVisible(chromedp.CSS("#longest tbody tr:nth-child(4):last-child"))) // A fifth row pushes the plots out.
	if err != nil {
		return fmt.Errorf("watching the page: %w", err)
	}
	if err := save(ctx, "../status.png", chromedp.CaptureScreenshot()); err != nil {
		return err
	}

	err = chromedp.Do(ctx,
		chromedp.EmulateViewport(width, 2*height),
		chromedp.Click(chromedp.CSS(`#tabs a[href="#history"]`)),
		chromedp.WaitVisible(chromedp.CSS("#history tbody")), // The records push the next link down.
		chromedp.Click(chromedp.CSS(`#contended a[href*="ledger"]`)),
		chromedp.WaitVisible(chromedp.CSS("#timeline .holders")))
	if err != nil {
		return fmt.Errorf("opening the timeline: %w", err)
	}

	// The queue above the chart changes its length, and would move the chart out of the picture.
	const hideRest = `for (const part of document.querySelectorAll("main, #key > :not(#timeline)")) part.style.display = "none"; true`
	if _, err := chromedp.Run(ctx, chromedp.Evaluate[bool](hideRest)); err != nil {
		return fmt.Errorf("hiding the queue: %w", err)
	}
	return save(ctx, "../timeline.png", chromedp.Screenshot(chromedp.CSS("#timeline .chart")))
}

func save(ctx context.Context, path string, screenshot chromedp.Action[[]byte]) error {
	picture, err := chromedp.Run(ctx, screenshot)
	if err != nil {
		return fmt.Errorf("taking %s: %w", path, err)
	}
	return os.WriteFile(path, picture, 0o600)
}
