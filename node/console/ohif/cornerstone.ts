// The parts of Cornerstone, OHIF's renderer, that these modules use. OHIF's prebuilt package has no declarations.
import type { Point, Vector } from './geometry';
import type { Instance } from './services';

export type Range = { lower: number; upper: number };
export type Flips = { flipHorizontal?: boolean; flipVertical?: boolean };
export type Pose = Record<'viewPlaneNormal' | 'viewUp' | 'position' | 'focalPoint', Vector>;
export type Camera = Pose & Flips & { parallelScale: number; scale?: number };
export type Properties = { voiRange?: Range; invert?: boolean; isComputedVOI?: boolean };

export interface Image {
  imageId: string;
  rows: number;
  columns: number;
  rowPixelSpacing?: number;
  columnPixelSpacing?: number;
  invert?: boolean;
  color?: boolean;
  cachedLut?: object;
  minPixelValue: number;
  maxPixelValue: number;
  preScale?: { scalingParameters?: { modality?: string } };
  voxelManager?: { getScalarData(): ArrayLike<number> };
  imageFrame: object;
  getPixelData(): ArrayLike<number>;
}

export interface Grid {
  origin: Vector;
  dimensions: Vector;
  spacing: Vector;
  /** Rows, columns and their normal. */
  direction: number[];
}

export interface Pixels extends Grid {
  hasPixelSpacing?: boolean;
  metadata?: { Modality?: string };
  calibration?: {
    type?: string;
    scale?: number;
    rowPixelSpacing?: number;
    columnPixelSpacing?: number;
    sequenceOfUltrasoundRegions?: { regionLocationMaxX1: number; regionLocationMaxY1: number }[];
  };
  voxelManager?: { getAtIJKPoint(index: Vector): number };
  imageData: { worldToIndex(point: Vector): Vector; indexToWorld(index: Vector, target?: Vector): Vector; getWorldToIndex?(): unknown };
}

/** Videos and slides lack the optional methods. */
export interface Viewport {
  id: string;
  type: 'stack' | 'orthographic' | 'volume3d' | 'video' | 'wholeSlide';
  element: HTMLElement;
  getCornerstoneImage?(): Image | undefined;
  getCurrentImageId?(): string | undefined;
  getImageIds?(): string[];
  getActors?(): unknown[];
  getSlabThickness?(): number;
  setSlabThickness?(thickness?: number): void;
  getImageData(): Pixels | undefined;
  getProperties(): Properties | undefined;
  setProperties(properties: Properties): void;
  getCamera(): Camera;
  setCamera(camera: Partial<Camera>): void;
  getRotation(): number;
  setRotation(degrees: number): void;
  canvasToWorld(point: Point, target?: Vector): Vector;
  worldToCanvas(point: Vector): Point;
  render(): void;
}

export interface Stack extends Viewport, Flips {
  type: 'stack';
  modality: string;
  voiRange?: Range;
  colormap?: object;
  initialInvert: boolean;
  stackInvalidated: boolean;
  voiUpdatedWithSetProperties: boolean;
  getCornerstoneImage(): Image | undefined;
  getImageIds(): string[];
  getProperties(): Properties;
  getCurrentImageIdIndex(): number;
  getTargetImageIdIndex(): number;
  hasImageId(id: string): boolean;
  scroll(steps: number, isDebounced: boolean): void;
  setVOI(range?: Range, options?: { forceRecreateLUTFunction: boolean }): void;
  _resetProperties(): void;
  _getPTPreScaledRange(): Range | undefined;
  _getVOIRangeForCurrentImage(): Range | undefined;
}

export interface Drawn {
  canvas: HTMLCanvasElement;
  image?: Image;
  metadata: Grid & { imagePlaneModule: object };
  viewport: { scale: number; translation: { x: number; y: number }; rotation: number; invert: boolean; hflip: boolean; vflip: boolean; voiLUT?: object };
}

type Presentation = Flips & { zoom?: number; pan?: Point; rotation?: number };

/** A stack that is drawn without WebGL. */
export interface ProcessorStack extends Stack {
  _cpuFallbackEnabledElement: Drawn;
  _publishCalibratedEvent: boolean;
  _updateToDisplayImageCPU(image: Image): void;
  _configureRenderingPipeline(usesProcessor?: boolean): void;
  calibrateIfNecessary(imageId: string, plane: object): void;
  triggerCalibrationEvent(): void;
  getImageDataCPU(): Pixels | undefined;
  setVOICPU(range?: Range | null, options?: { voiUpdatedWithSetProperties?: boolean }): void;
  setVOILUTFunction(): void;
  setColormapCPU(): void;
  getCPUFallbackError(method: string): unknown;
  getViewPresentation(): Presentation;
  setViewPresentation(wanted: Presentation): void;
  getCameraCPU(): Partial<Camera>;
  setCameraCPU(camera: Partial<Camera>): void;
  setFlipCPU(flips: Flips): void;
  getZoomCPU(): number;
  setZoomCPU(zoom: number): void;
  setRotationCPU(degrees: number): void;
  resetCameraCPU(options: object): void;
  resetProperties(): void;
}

export interface Cornerstone {
  EVENTS: Record<string, string>;
  eventTarget: { addEventListener(name: 'CORNERSTONE_IMAGE_LOADED', listener: (event: CustomEvent<{ image: Image }>) => void): void };
  StackViewport: { prototype: ProcessorStack };
  metaData: {
    get(type: 'instance', imageId: string): Instance | undefined;
    get(type: string, imageId: string): object | undefined;
    addProvider(provide: (type: string, imageId: unknown) => object | undefined, priority: number): void;
  };
  cache: { purgeCache(): void; putImageLoadObject(imageId: string, load: { promise: Promise<Image> }): unknown };
  imageLoader: { createAndCacheLocalImage(id: string, options: object): Image; loadAndCacheImage(id: string): Promise<Image> };
  getConfiguration(): { rendering: { webGlContextCount: number } };
  getEnabledElement(element: EventTarget | null): { viewport: Viewport } | undefined;
  getEnabledElements(): ({ viewport: Viewport } | undefined)[];
  getShouldUseCPURendering(): boolean;
  utilities: {
    VoxelManager: { createImageVoxelManager(pixels: { scalarData: Uint16Array; width: number; height: number }): Image['voxelManager'] };
    genericMetadataProvider: { add(imageId: string, entry: object): void };
    windowLevel: {
      toWindowLevel(lower?: number, upper?: number): { windowWidth: number; windowCenter: number };
      toLowHighRange(width: number, centre: number): Range;
    };
    jumpToSlice(element: HTMLElement, options: { imageIndex: number; debounceLoading: boolean }): Promise<void>;
    renderToCanvasGPU(canvas: HTMLCanvasElement, image: Image): Promise<unknown>;
  };
}

type Statistic = { name: string; value: number; unit?: string };
export type Statistics = Partial<
  Record<'length' | 'width' | 'angle' | 'area' | 'mean' | 'max' | 'min' | 'stdDev' | 'value', number> &
  Record<'unit' | 'areaUnit' | 'modalityUnit', string> & { statsArray: Statistic[] }
>;

export interface Annotation {
  annotationUID: string;
  invalidated: boolean;
  metadata: { toolName: string; FrameOfReferenceUID?: string; referencedImageId?: string; volumeId?: string; viewPlaneNormal?: Vector };
  data: {
    label?: string;
    handles?: { points?: Vector[]; arrowFirst?: boolean };
    contour?: { polyline: Vector[]; closed: boolean };
    cachedStats?: Record<string, Statistics>;
  };
}

export interface Calculator {
  statsCallback(voxel: { value: number; pointIJK: Vector }): void;
  getStatistics(): Record<string, Statistic>;
}

export interface Tool {
  configuration: { calculateStats: boolean; statsCalculator: Calculator };
  getTargetImageData(target: string): Pixels | undefined;
  /** Each tool passes its pane in another way. */
  _calculateCachedStats(annotation: Annotation, ...context: ({ viewport?: Viewport; element?: HTMLElement } | undefined)[]): unknown;
}

export type AreaTool = 'RectangleROI' | 'EllipticalROI' | 'CircleROI' | 'PlanarFreehandROI' | 'SplineROI' | 'LivewireContour';

export interface Tools extends Record<`${AreaTool | 'Base'}Tool`, { new (): Tool; prototype: Tool }> {
  Enums: { ChangeTypes: { StatsUpdated: string } };
  state: { isInteractingWithTool: boolean };
  utilities: { getCalibratedLengthUnitsAndScale(image: Pixels, indices: Vector[]): { scale: number; scaleY: number; unit: string; areaUnit: string } };
  annotation: {
    locking: { setAnnotationLocked(id: string, isLocked: boolean): void };
    state: {
      addAnnotation(annotation: Annotation, group?: string): void;
      getAnnotation(id: string): Annotation | undefined;
      getAllAnnotations(): Annotation[];
      removeAnnotation(id: string): void;
      removeAllAnnotations(): void;
      triggerAnnotationModified(annotation: Annotation, element: Element | undefined, change: string): void;
    };
  };
}
