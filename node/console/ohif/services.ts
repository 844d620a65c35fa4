// OHIF's services, as far as these modules use them.
import type { Cornerstone, Tools, Viewport } from './cornerstone';
import type { Vector } from './geometry';

type NameGroups = { Alphabetic?: string; Ideographic?: string };
type Texts =
  | 'PatientID' | 'PatientSex' | 'PatientAge' | 'InstitutionName' | 'StudyDate' | 'StudyTime' | 'StudyDescription' | 'Modality'
  | 'SOPClassUID' | 'FrameOfReferenceUID' | 'SegmentationType' | 'PixelSpacingCalibrationType' | 'RescaleType' | 'imageId';
type Numbers =
  | 'SeriesNumber' | 'InstanceNumber' | 'Rows' | 'Columns' | 'NumberOfFrames' | 'MaximumFractionalValue'
  | 'PixelRepresentation' | 'RescaleSlope' | 'RescaleIntercept' | 'EstimatedRadiographicMagnificationFactor';

export interface ModalityLut {
  LUTDescriptor: [count: number, first: number, bits: number];
  LUTData: number[] | { InlineBinary?: string; Value?: ArrayBuffer; retrieveBulkData?(): Promise<ArrayBuffer | undefined> };
}

export interface Instance extends Partial<Record<Texts, string> & Record<Numbers, number>> {
  StudyInstanceUID: string;
  SOPInstanceUID: string;
  PatientName?: NameGroups & { 0?: NameGroups };
  ImageType?: string | string[];
  PatientOrientation?: string | string[];
  ImageOrientationPatient?: number[];
  ImagePositionPatient?: Vector;
  PixelSpacing?: number[];
  ImagerPixelSpacing?: number[];
  NominalScannedPixelSpacing?: number[];
  SequenceOfUltrasoundRegions?: object[];
  ModalityLUTSequence?: ModalityLut[];
  WindowWidth?: number | number[];
}

/** A series, or the part of one that a pane can show. */
export interface DisplaySet {
  displaySetInstanceUID: string;
  StudyInstanceUID: string;
  SeriesInstanceUID: string;
  SOPInstanceUID?: string;
  Modality: string;
  SeriesNumber: number;
  SeriesDescription?: string;
  numImageFrames?: number;
  unsupported?: boolean;
  isDerivedDisplaySet?: boolean;
  isReconstructable?: boolean;
  isDynamicVolume?: boolean;
  isImagingMeasurementReport?: boolean;
  instance?: Instance;
  instances?: Instance[];
  images?: Instance[];
  measurements?: { loaded?: boolean }[];
}

/** A pane's entry in the grid. */
export interface Cell {
  viewportId: string;
  displaySetInstanceUIDs?: string[];
  displaySetOptions?: { options?: { voi?: object } }[];
}

export interface Protocol {
  id: string;
  isPreset?: boolean;
  displaySetSelectors: Record<string, { seriesMatchingRules: { attribute: string; weight: number; constraint: object }[] }>;
  stages: {
    viewportStructure: { layoutType: 'grid'; properties: { rows: number; columns: number } };
    viewports: { viewportOptions: { viewportId?: string; initialImageOptions?: object }; displaySets: { id: string; options?: object }[] }[];
  }[];
}

export interface Services {
  displaySetService: {
    getActiveDisplaySets(): DisplaySet[];
    getDisplaySetByUID(uid: string): DisplaySet | undefined;
    getDisplaySetsForSeries(uid: string): DisplaySet[];
    makeDisplaySets(instances: Instance[], options: object): DisplaySet[] | undefined;
    makeDisplaySetForInstances(...values: unknown[]): DisplaySet[];
    init(...values: unknown[]): void;
    onModeExit(): void;
  };
  viewportGridService: {
    getState(): { viewports: Map<string, Cell & { x: number; y: number }>; layout: { numRows: number; numCols: number } };
    getActiveViewportId(): string;
    getPresentationIds(panes: { viewport: Cell }): object;
    setDisplaySetsForViewport(cell: Cell): void;
    setDisplaySetsForViewports(cells: Cell[]): void;
  };
  hangingProtocolService: {
    protocols: Map<string, Protocol | undefined>;
    customAttributeRetrievalCallbacks: { isDisplaySetFromUrl: { callback(set: DisplaySet): boolean | undefined } };
    getState(): { protocolId: string } | undefined;
    getProtocolById(id: string): Protocol;
    getViewportsRequireUpdate(viewportId: string, set: string): Cell[];
    addProtocol(id: string, protocol: Protocol): void;
    run(...values: unknown[]): void;
    /** A matching rule passes one set, and an option all of its pane. */
    addCustomAttribute(id: string, name: string, value: ((set: DisplaySet) => unknown) | ((sets: DisplaySet[]) => unknown)): void;
  };
  cornerstoneViewportService: { getCornerstoneViewport(id: string): Viewport | null; getRenderingEngine(): { render(): void } | undefined };
  measurementService: { getMeasurement(id: string): { referenceSeriesUID: string } | undefined };
  segmentationService: { getSegmentationRepresentations(viewportId: string, filter: { segmentationId: string }): unknown[] };
  toolbarService: { updateSection(key: string, ids: string[]): void; refreshToolbarState(pane: { viewportId: string }): void };
  uiNotificationService: { show(notice?: { message?: unknown }): unknown };
  uiViewportDialogService: { hide(): void };
}

export interface Hotkey {
  commandName: string;
  label: string;
  keys: string | string[];
}

export interface Extension {
  id: string;
  preRegistration?(managers: { hotkeysManager: { hotkeyDefinitions: Record<string, Hotkey> } }): void;
  onModeEnter?(): void;
  getCommandsModule?(): { defaultContext: string; definitions: Record<string, (options: never) => void> };
}

interface DataSource {
  getImageIdsForInstance(image: { instance: Instance; frame?: number }): string;
  getImageIdsForDisplaySet(set: DisplaySet): string[];
}

interface Globals {
  services: Services;
  cornerstone: Cornerstone;
  cornerstoneTools: Tools;
  commandsManager: { run(name: string, options?: object): unknown };
  extensionManager: {
    appConfig: { loadedModes: { routeName: string; extensions: object }[]; peerImport(name: string): Promise<unknown> };
    getActiveDataSource(): [DataSource];
  };
}

/** OHIF publishes these before it registers the configured extensions. */
export const ohif = window as unknown as Globals;
export const hasStarted = () => 'services' in window;
