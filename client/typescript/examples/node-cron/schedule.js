import cron from "node-cron";

/**
 * Schedules a job on this machine, so that only one machine runs it at each tick. atLeast must
 * exceed the difference between the machines' clocks, and be shorter than the schedule's period.
 */
export function scheduleOnce(locks, { key, schedule, atLeast }, job) {
  return cron.schedule(schedule, () =>
    locks.request(key, { ifAvailable: true, atLeast }, async (lock) => {
      if (lock) await job(lock);
    }),
  );
}
