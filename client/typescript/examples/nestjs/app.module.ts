import { Module } from "@nestjs/common";
import { ScheduleModule } from "@nestjs/schedule";
import { DigestService } from "./digest.service";
import { LocksModule } from "./locks.module";

@Module({ imports: [ScheduleModule.forRoot(), LocksModule], providers: [DigestService] })
export class AppModule {}
