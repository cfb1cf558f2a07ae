import { Logger, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { JobsModule } from '../jobs';
import { AdminController } from './admin.controller';
import { AlbumsController } from './albums.controller';
import { DownloadsController } from './downloads.controller';

@Module({
  imports: [JobsModule],
  controllers: [AlbumsController, DownloadsController, AdminController],
})
class WebModule {}

async function main(): Promise<void> {
  const app = await NestFactory.create(WebModule);
  app.enableShutdownHooks();
  // No route has a guard, so only this machine can reach them by default.
  await app.listen(process.env.PORT || 3000, process.env.HOST || '127.0.0.1');
  Logger.log(`Listening on ${await app.getUrl()}`);
}

void main();
